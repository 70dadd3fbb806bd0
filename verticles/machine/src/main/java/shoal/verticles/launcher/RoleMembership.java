package shoal.verticles.launcher;

import java.io.IOException;
import java.io.PrintStream;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Role;
import shoal.verticles.api.ApiVerticle;
import shoal.verticles.config.Profile;
import shoal.verticles.dht.SavedRoutingTable;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.machine.settings.OwnAddresses;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.store.ModelFileStore;

/** A rendezvous, node or coordinator, which asks the bootstrap of its profile for the way into its cluster. */
public final class RoleMembership implements Membership {
    private final Role role;
    private final @Nullable Events events;

    /** @param events gets what happens, one JSON object a line; null to tell nothing */
    public RoleMembership(Role role, @Nullable PrintStream events) {
        this.role = role;
        this.events = events == null ? null : new Events(events);
    }

    @Override
    public Role role() {
        return role;
    }

    @Override
    public Set<Part> parts() {
        return Part.of(role);
    }

    @Override
    public String name() {
        return "";
    }

    @Override
    public @Nullable PeerAuthorizer admission() {
        return null;
    }

    @Override
    public InstantSource clock() {
        return InstantSource.system();
    }

    @Override
    public @Nullable Predicate<String> published() {
        return null;
    }

    @Override
    public boolean handsOver() {
        return true;
    }

    @Override
    public void limit(ModelFileStore store, long quotaBytes) throws IOException {
        store.quota().limit(quotaBytes);
        if (quotaBytes > 0) {
            store.takeOverUnmarked();
        }
    }

    @Override
    public Entry enter(Machine machine, Entry configured, Identity identity, SavedRoutingTable table)
            throws IOException, InterruptedException {
        Profile profile = machine.profile();
        ConnectionFrame.Welcome welcome =
                role == Role.RENDEZVOUS && profile.bootstrap().isEmpty()
                        ? null
                        : Bootstrap.awaitWelcome(
                                profile.bootstrapEndpoints(),
                                table.contacts(),
                                profile.relay().relays(),
                                Duration.ofSeconds(profile.bootstrapTimeoutSeconds()),
                                identity,
                                machine.quicSettings(configured.secret(), List.of()));
        Bus bus = new OwnAddresses(profile).joinsBus(welcome) ? Bus.JOINED : Bus.NONE;
        if (configured.secret() == null
                && welcome != null
                && !welcome.secretProof().equals(Hash256.ZERO)) {
            // A swarm with invitations has admitted this role by the local secret. It must not be a way in for others.
            LocalSecret local = machine.environment().localSecret();
            return new Entry(local.find(), local.file(), welcome, bus);
        }
        return new Entry(configured.secret(), configured.secretFile(), welcome, bus);
    }

    @Override
    public void connected(Machine machine) {
        if (events != null) {
            events.listenTo(machine.running().bus());
        }
    }

    @Override
    public ServerKeys serverKeys(Profile.Api api) throws IOException {
        return new ServerKeys(api).strict(true);
    }

    @Override
    public void beforeRequests(Machine machine, @Nullable ApiVerticle server) throws IOException {
        if (role == Role.COORDINATOR) {
            machine.coordinators().start(machine.profile());
        }
    }

    @Override
    public void started(Machine machine) {
        if (events != null) {
            events.ready(machine);
        }
    }

    @Override
    public void closing() {}
}
