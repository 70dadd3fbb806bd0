package shoal.verticles.machine.settings;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.SocketException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Stream;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.core.member.InvitationCode;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.LocalSwarmRecords;
import tools.jackson.databind.node.BooleanNode;

/**
 * What the user chose for this machine.
 *
 * @param store holds the swarm's roster, the settings, and the store of the machine's key and files
 * @param profile of the user's keys alone; without one, the machine listens on all addresses
 * @param ofSwarm those of the user's keys that the owner signs for the whole swarm
 * @param opensBus whether the clustered event bus starts at once, and not only when a role comes
 * @param doubts about values that are hardly what their user meant
 */
public record MachineSettings(
        Path store,
        String software,
        String machineName,
        Profile profile,
        Map<String, String> ofSwarm,
        boolean opensBus,
        List<String> doubts) {
    private static final int FIRST_NODE_PORT = 52_000;
    private static final int NODE_PORTS = 8_000;
    private static final int TRIES = 100;

    /**
     * Reads what the user has typed and saved.
     *
     * @throws ProfileException for a key that the schema refuses
     */
    public static MachineSettings read(
            Environment environment, Path store, String software, String machineName, Consumer<ProfileReader> keys) {
        ProfileReader reader = defaults(environment);
        keys.accept(reader);
        return new MachineSettings(
                store,
                software,
                machineName,
                reader.storeDirectory(LocalSwarmRecords.files(store)).read(),
                SettingScope.forCharter(reader),
                reader.isSet("cluster.eventBus"),
                SettingNames.COMMON.stream()
                        .map(each -> ProfileReader.missingUnit(each.getValue(), reader.value(each.getValue())))
                        .filter(doubt -> !doubt.isEmpty())
                        .toList());
    }

    public MachineSettings named(String name) {
        return new MachineSettings(store, software, name, profile, ofSwarm, opensBus, doubts);
    }

    /** The keys of a user who has chosen nothing. */
    public static ProfileReader defaults(Environment environment) {
        return environment
                .profileReader()
                .set("torrent.enabled=true")
                .set("quic.host=0.0.0.0")
                .set("quic.port=" + InvitationCode.USUAL_PORT);
    }

    /** @throws ProfileException for a value with which the machine would not start, whatever its network is then */
    public void checkKeys() {

        if (!profile.api().enabled()) {
            throw new ProfileException("up and join need api.enabled. Leave that key out.");
        }
        profile.api().allowedOrigins();
        profile.api().allowedHosts();
        profile.api().allowedImageOrigins();
        profile.api().allowedPullOrigins();
        ApiKey.read(profile.api());
        profile.compute().heldExperts();
        profile.quic().advertised();
        profile.relay().relays();
        profile.store().lookInPaths();
    }

    /** The same after the user has answered the question for --public with yes. */
    public MachineSettings inPublic() {
        return switchedOn("torrent.public");
    }

    private MachineSettings switchedOn(String key) {
        return new MachineSettings(
                store, software, machineName, profile.withSetting(key, BooleanNode.TRUE), ofSwarm, opensBus, doubts);
    }

    /** The store of the machine's files, where a link's model is fetched to. */
    public Path files() {
        return LocalSwarmRecords.files(store);
    }

    /** @throws ProfileException if the swarm is private and this machine would announce its models */
    public void requireFits(boolean isPrivate, String remedy) {
        if (isPrivate && profile().torrent().isPublic()) {
            throw new ProfileException(
                    "the swarm is private, and --public would tell trackers and the Mainline DHT its address and models. "
                            + remedy);
        }
    }

    /** Where others are told to reach a machine that listens on this port. */
    public List<Endpoint> addresses(int port) throws IOException {

        var local = new Endpoint(new OwnAddresses(profile).local(), port);
        return Stream.concat(
                        profile.quic().advertised().stream().map(told -> new Endpoint(told.host(), port)),
                        Stream.of(local))
                .distinct()
                .limit(Contact.MAX_ENDPOINTS - 1) // A router's mapping may be added.
                .toList();
    }

    /** @throws ProfileException if this machine cannot listen where it is told to */
    public void check() throws IOException {
        if (!profile().quic().isAnyAddress()) {
            ownersPort();
        }
    }

    /** The same with tracker.enabled, if wanted.  Only the owner's machine acts on that key. @throws ProfileException for a wrong origin or host */
    public MachineSettings withTracker(boolean wanted) {
        MachineSettings chosen = wanted ? switchedOn("tracker.enabled") : this;
        Profile.Tracker tracker = chosen.profile().tracker();
        if (tracker.enabled()) {
            tracker.allowedOrigins();
            tracker.address();
        }
        return chosen;
    }

    /** Invitations name this port, so it stays the same from start to start where it can. */
    public int ownersPort() throws IOException {
        return freeFrom(profile().quic().port());
    }

    /** The port follows from the key: it survives a restart, and two members on one machine get different ones. */
    public int membersPort(NodeId machine) throws IOException {
        int spread = machine.hash().byteAt(0) << 8 | machine.hash().byteAt(1);
        int chosen = profile().quic().port();
        return freeFrom(chosen == 0 ? 0 : FIRST_NODE_PORT + spread % NODE_PORTS);
    }

    private int freeFrom(int first) throws IOException {
        String host = profile().quic().host();
        for (int port = first; ; port++) {
            try (var socket = new DatagramSocket(port, InetAddress.getByName(host))) {
                return socket.getLocalPort();
            } catch (SocketException taken) {
                if (port >= Math.min(65_535, first + TRIES)) {
                    throw new ProfileException("UDP " + host + ":" + first + " cannot be used: " + taken.getMessage()
                            + ". Name an address of this machine with --listen-addr, or leave that option out.");
                }
            }
        }
    }
}
