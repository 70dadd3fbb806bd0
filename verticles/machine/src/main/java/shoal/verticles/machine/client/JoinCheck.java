package shoal.verticles.machine.client;

import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.launcher.BusReach;
import shoal.verticles.machine.settings.OwnAddresses;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.QuicEndpoint;

/** Tries the connections that a member of a cluster needs, in both directions, without joining. */
public final class JoinCheck {
    private final Environment environment;
    private final Profile profile;
    private final Vertx vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1));
    private final List<Finding> findings = new ArrayList<>();

    /**
     * @param remedy null if all is well, or if {@code found} names it
     * @param blocks whether a node would get no work
     */
    public record Finding(
            String what, String found, @Nullable String remedy, boolean blocks) {}

    private JoinCheck(Environment environment, Profile profile) {
        this.environment = environment;
        this.profile = profile;
    }

    /** Blocks for some seconds for each connection that gets no answer. */
    public static List<Finding> run(Environment environment, Profile profile, Endpoint bootstrap, String software) {
        var check = new JoinCheck(environment, profile);
        try {
            check.greet(bootstrap, software);
        } catch (IOException | ProfileException | PeerRefusedException failure) {
            check.findings.add(new Finding("joining", String.valueOf(failure.getMessage()), null, true));
        } finally {
            check.vertx.close().await();
        }
        return check.findings;
    }

    private void greet(Endpoint bootstrap, String software) throws IOException {
        String file = profile.cluster().secretFile();
        ClusterSecret secret = file == null ? null : ClusterSecret.read(Path.of(file));
        var settings = new QuicEndpoint.Settings(
                null,
                List.of(),
                Role.CLIENT,
                profile.cluster().name(),
                secret,
                software,
                Protocol.CURRENT,
                null,
                environment.localSecret());
        QuicEndpoint endpoint =
                QuicEndpoint.open(vertx, Identity.create(), settings).await();
        try {
            endpoint.askForBus();
            endpoint.useRelays(profile.relay().relays());
            PeerConnection peer = endpoint.connect(bootstrap).await();
            ConnectionFrame.Welcome welcome = Objects.requireNonNull(peer.welcome());
            findings.add(new Finding(
                    "bootstrap",
                    peer + " answers, and sees this machine at "
                            + welcome.observed().host(),
                    null,
                    false));
            if (peer.info().takes(StreamKind.COMMAND) && !new OwnAddresses(profile).joinsBus(welcome)) {
                findings.add(new Finding("commands", "they travel by QUIC, so no TCP port is needed", null, false));
                return;
            }
            if (welcome.busMembers().isEmpty()) {
                throw new IOException(bootstrap + " is in no cluster. Name a rendezvous.");
            }
            OwnAddresses.Choice own = new OwnAddresses(profile).choose(welcome);
            dialOut(
                    "cluster, out",
                    welcome.busMembers().getFirst(),
                    "Open cluster.port there, correct its cluster.host, or set cluster.eventBus=false here.",
                    true);
            if (secret != null) {
                checkBus(peer, own);
            }
        } finally {
            endpoint.close().otherwiseEmpty().await();
        }
    }

    private void checkBus(PeerConnection peer, OwnAddresses.Choice own) {
        int port = profile.cluster().busPort();
        try (var listener = new ServerSocket(port, 1, own.bind())) {
            var address = new Endpoint(OwnAddresses.text(own.told()), listener.getLocalPort());
            ConnectionFrame.DialedBack answer =
                    BusReach.askToDial(peer, address).await();
            boolean needed = !peer.info().takes(StreamKind.COMMAND); // else the two turn to QUIC
            report("event bus, in", address, "the bootstrap", answer.failure(), BusReach.remedy("here"), needed);
            dialOut("event bus, out", answer.bus(), BusReach.remedy("there"), needed);
        } catch (IOException taken) {
            findings.add(new Finding(
                    "event bus, in",
                    "TCP port " + port + ": " + taken.getMessage(),
                    "End the process that has it, or choose another cluster.busPort.",
                    true));
        } catch (PeerRefusedException refused) {
            findings.add(new Finding(
                    "event bus, in",
                    "not tried, because the bootstrap does not dial back",
                    "Name a rendezvous that has its event bus.",
                    false));
        }
    }

    private void dialOut(String what, Endpoint address, String remedy, boolean needed) {
        report(what, address, "here", BusReach.dial(vertx, address).await(), remedy, needed);
    }

    private void report(String what, Endpoint address, String from, String failure, String remedy, boolean needed) {
        findings.add(
                failure.isEmpty()
                        ? new Finding(what, "TCP " + address + " is reached from " + from, null, false)
                        : new Finding(
                                what,
                                "TCP " + address + " cannot be reached from " + from + " (" + failure + ")",
                                needed ? remedy : "Commands travel by QUIC instead.",
                                needed));
    }
}
