package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;
import shoal.codec.base.NodeId;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.files.PublicOption;
import shoal.verticles.cli.files.SetOption;
import shoal.verticles.cli.machine.GpuOffer;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.config.DefaultStore;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.environment.LogSettings;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.machine.client.HomeNetwork;
import shoal.verticles.machine.settings.EnvironmentSettings;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.machine.settings.ProxyPorts;
import shoal.verticles.machine.settings.SavedSettings;
import shoal.verticles.machine.settings.SettingNames;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.models.SwarmSwitch;
import shoal.verticles.service.MachineLog;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;

/** The options that {@code up} and {@code join} share. */
final class MachineOptions {
    /** The options that the store does not remember, and that a machine in the background must be given. */
    static final List<String> FOR_ONE_RUN = List.of(
            "--port",
            "--listen-addr",
            "--advertise-addr",
            "--hold-experts",
            "--expert-bytes",
            "--public",
            "--set",
            "--no-port-mapping",
            "--tracker");

    /** Those of them that stand for a key. */
    static final Map<String, String> KEYS_OF_OPTIONS = Map.of(
            "--port", "api.port",
            "--listen-addr", "quic.host",
            "--advertise-addr", "quic.advertise",
            "--hold-experts", "compute.holdExperts",
            "--expert-bytes", "compute.expertBytes",
            "--public", "torrent.public",
            "--tracker", "tracker.enabled");

    private static final int API_PORTS_TRIED = 20;

    /** So long a service waits for the address that it is to listen on. */
    private static final Duration NETWORK_TIMEOUT = Duration.ofSeconds(30);

    @Spec(Spec.Target.MIXEE)
    @SuppressWarnings("NullAway.Init")
    private CommandSpec spec;

    @Option(
            names = {"-d", "--background"},
            description = "Go on in the background once it has started. shoal down ends it.")
    private boolean background;

    @Option(
            names = Background.UNATTENDED,
            hidden = true,
            description = "Run as a service does: print to the log, and wait for the network.")
    private boolean unattended;

    @Option(
            names = "--port",
            paramLabel = "N",
            description =
                    "api.port: TCP port of the page and the API (default: 8080, or the next free one), 0 for any.")
    private @Nullable Integer port;

    @Option(
            names = "--store",
            paramLabel = "DIR",
            description = "Where keys, settings, roster and files lie. Default: " + DefaultStore.MACHINE_HELP)
    private @Nullable Path store;

    @Option(
            names = "--name",
            paramLabel = "NAME",
            description = "What the others call this machine, and with up the swarm (default: the host's name).")
    private @Nullable String name;

    @Option(
            names = "--listen-addr",
            paramLabel = "HOST",
            description =
                    "quic.host: the address to listen on (default: all); 127.0.0.1 keeps the swarm on this machine.")
    private @Nullable String listenAddress;

    @Option(
            names = "--advertise-addr",
            paramLabel = "HOST",
            description =
                    "quic.advertise: a further address to tell others, such as that of a router that forwards the UDP port.")
    private @Nullable String advertisedAddress;

    @Option(
            names = "--api-key-file",
            paramLabel = "FILE",
            description = "api.keyFile: a file with the key that clients must send. It is remembered.")
    private @Nullable Path apiKeyFile;

    @Mixin
    private final ExpertOptions experts = new ExpertOptions();

    @Mixin
    private final PublicOption publicOption = new PublicOption();

    @Mixin
    private final SetOption set = new SetOption();

    private List<String> notes = List.of();
    private Consumer<ProfileReader> keys = _ -> {};

    private final Environment environment;

    MachineOptions(Environment environment) {
        this.environment = environment;
    }

    @Nullable String name() {
        return name;
    }

    /**
     * Refuses wrong settings before anything is downloaded or redeemed, and then saves those that are remembered.
     *
     * @param command that starts the machine
     * @param remembered the command's own keys that are
     */
    MachineSettings settings(String command, Map<String, JsonNode> remembered)
            throws IOException, InterruptedException {
        Path folder = MachineStore.of(environment, store, command);
        if (LocalSwarmRecords.open(MachineStore.root(environment, store)).isEmpty()) {
            SavedSettings.adopt(MachineStore.root(environment, store), folder);
        }
        SavedSettings before = SavedSettings.read(folder);
        SavedSettings saved = remembering(before, remembered);
        keys = reader -> {
            new EnvironmentSettings(environment.variables()).applyAround(saved, reader);
            apply(reader);
        };
        notes = new EnvironmentSettings(environment.variables()).notes(saved, command.equals(MachineStore.OWNER));
        var checked = MachineSettings.read(
                environment, folder, "shoal " + Version.number(), name == null ? hostName() : name, keys);
        checked.checkKeys();
        notes = Stream.concat(notes.stream(), checked.doubts().stream()).toList();

        if (unattended) {
            HomeNetwork.await(environment, checked, NETWORK_TIMEOUT);
        }
        checked.check();
        if (!background) { // A start in the background repeats its machine's lines.
            HomeNetwork.tellIfBarred(environment, checked);
        }
        int free = freeApiPort(checked.profile().api(), saved.values().containsKey("api.port"));
        if (!saved.equals(before)) {
            saved.write();
        }
        return MachineSettings.read(
                environment,
                folder,
                checked.software(),
                checked.machineName(),
                keys.andThen(reader -> reader.option("--port", "api.port", free)));
    }

    /** What {@link #settings} was read from, for the download that comes before the machine's start. */
    Consumer<ProfileReader> keys() {
        return keys;
    }

    Path folder(String command) throws IOException {
        return MachineStore.of(environment, store, command);
    }

    /** The swarm that this machine owns, unless it is a member of another already. */
    @Nullable MachineStore ownSwarm() throws IOException {
        return membership() != null
                ? null
                : MachineStore.find(environment, store, MachineStore.OWNER).orElse(null);
    }

    /** The swarm that this machine has joined. */
    @Nullable MachineStore membership() throws IOException {
        return MachineStore.find(environment, store, MachineStore.MEMBER)
                .filter(found -> !found.book().isOwner())
                .orElse(null);
    }

    /** The swarm that this machine has joined, unless it has an own one too, or the user has named a store. */
    @Nullable MachineStore membershipAlone() throws IOException {
        return store == null
                        && MachineStore.find(environment, null, MachineStore.OWNER)
                                .isEmpty()
                ? membership()
                : null;
    }

    void useStore(Path folder) {
        store = folder;
    }

    /** The options alone, for a look at the network. It saves nothing. */
    MachineSettings preview() throws IOException {
        return MachineSettings.read(
                environment,
                MachineStore.root(environment, store),
                "shoal " + Version.number(),
                hostName(),
                this::apply);
    }

    /** As {@link SwarmSwitch#enter}. */
    static void enter(Environment environment, Path store, NodeId owner, boolean isNew) throws IOException {
        var change = new SwarmSwitch(store);
        if (change.enter(owner, isNew)) {
            environment.println(
                    "The models of this machine's last swarm are served no more. They lie in " + change.earlierFiles());
        }
    }

    boolean isBackground() {
        return background;
    }

    boolean isUnattended() {
        return unattended;
    }

    /**
     * Turns the standard streams of a machine without a terminal to its log.
     *
     * @return false if there is nothing to run, which a service must not try again
     */
    boolean begin(String command) throws IOException {
        if (!unattended) {
            return true;
        }
        Path folder = MachineStore.of(environment, store, command);
        if (environment.log().askedLevel() == null) {
            ConsoleLog.setLevel(environment, LogSettings.REQUESTS, "info");
        }
        environment
                .streams()
                .redirect(
                        Terminal.escaping(new MachineLog(folder), StandardCharsets.UTF_8),
                        Terminal.escaping(new MachineLog(folder), StandardCharsets.UTF_8));
        environment.lifetime().onSignal("HUP", () -> {}); // The terminal from which it was started may close.
        environment.lifetime().onSignal("INT", () -> {}); // The keys there are meant for the chat that started it.
        environment.lifetime().onSignal("TSTP", () -> {});
        String obstacle = LocalSwarmRecords.open(folder).isEmpty()
                ? "this machine is in no swarm any more. Start one with shoal up MODEL, or shoal join."
                : AdminClient.process(folder).isPresent() ? "it runs already." : null;
        if (obstacle != null) {
            environment.note("shoal: " + obstacle);
        } else {
            Background.noteStart(
                    environment, folder, spec.commandLine().getParseResult().originalArgs());
        }
        return obstacle == null;
    }

    static boolean holdsForOneRun(OptionSpec option) {
        return FOR_ONE_RUN.contains(option.longestName());
    }

    /**
     * Starts the machine of a prepared store in the background, and returns whether it runs.
     *
     * @param agreedToPublic whether the user has answered the question for --public with yes
     */
    boolean startInBackground(MachineSettings settings, LocalSwarmRecords book, boolean agreedToPublic)
            throws IOException, InterruptedException {
        var words = new ArrayList<String>();
        for (OptionSpec option : spec.commandLine().getParseResult().matchedOptionsSet()) {
            if (holdsForOneRun(option)) {
                option.originalStringValues().forEach(value -> words.add(option.longestName() + "=" + value));
            }
        }
        if (!publicOption.isGiven() && agreedToPublic) {
            words.add("--public");
        }
        if (environment.log().askedLevel() instanceof String level) {
            words.add("--log-level=" + level);
        }
        return new Background(environment, new MachineStore(environment, settings.store(), book)).start(words);
    }

    private SavedSettings remembering(SavedSettings before, Map<String, JsonNode> remembered) {
        SavedSettings all = apiKeyFile == null
                ? before
                : before.with(
                        "api.keyFile",
                        JsonNodeFactory.instance.stringNode(
                                apiKeyFile.toAbsolutePath().toString()));
        for (Map.Entry<String, JsonNode> each : remembered.entrySet()) {
            all = all.with(each.getKey(), each.getValue());
        }
        return all;
    }

    /** Tells which variables hold, and that a setting will be gone at the next start. A start in the background repeats its machine's lines. */
    void tellSettings() {
        if (!background) {
            notes.forEach(line -> Terminal.printWrapped(environment, line));
        }
        if (!set.assignments().isEmpty() && !unattended) {
            environment.println("--set holds for this run; shoal config set KEY VALUE keeps a setting.");
        }
    }

    /** The machine starts afterwards, and then tries its GPU. */
    void offerGgml(MachineSettings settings, LocalSwarmRecords book) throws InterruptedException {
        if (!unattended && new MachineStore(environment, settings.store(), book).computes()) {
            new GpuOffer(environment, settings.store())
                    .makeOnce(settings.profile().compute());
        }
    }

    private int freeApiPort(Profile.Api api, boolean isSaved) {
        boolean isChosen = isSaved || port != null || set.has("api.port");
        var proxied = new ProxyPorts(environment.defaultStore().machineRoot());
        Set<Integer> avoided = isChosen ? new HashSet<>() : proxied.all(MachineStore.root(environment, store));
        if (api.proxyPort() instanceof Integer own) {
            proxied.note(own);
            avoided.add(own);
        }
        String why = "a proxy may point at it (api.proxyPort)";
        for (int next = api.port(); next <= Math.min(65_535, api.port() + (isChosen ? 0 : API_PORTS_TRIED)); next++) {
            try {
                if (!avoided.contains(next)) {
                    new ServerSocket(next, 1, InetAddress.getByName(api.host())).close();
                    return next;
                }
            } catch (IOException taken) {
                why = String.valueOf(taken.getMessage());
            }
        }
        throw new ProfileException("TCP " + api.host() + ":" + api.port() + " cannot be used: " + why
                + ". Choose another with --port N, 0 for any free one.");
    }

    private void apply(ProfileReader reader) {
        reader.option("--port", "api.port", port);
        reader.option("--listen-addr", "quic.host", listenAddress);
        reader.option(
                "--advertise-addr", "quic.advertise", advertisedAddress == null ? null : List.of(advertisedAddress));
        publicOption.applyTo(reader);
        experts.apply(reader);
        for (String assignment : set.assignments()) {
            String name = assignment.replaceFirst("(?s)=.*", "");
            reader.set(SettingNames.key(name) + assignment.substring(name.length()));
        }
    }

    /** Java's own way to the name asks DNS, which may take seconds or fail. */
    private static String hostName() throws IOException {
        Path linux = Path.of("/proc/sys/kernel/hostname");
        try {
            String full = Files.isReadable(linux)
                    ? Files.readString(linux)
                    : InetAddress.getLocalHost().getHostName();
            return full.replaceFirst("(?s)\\..*", "").strip();
        } catch (UnknownHostException unnamed) {
            return "machine";
        }
    }

    /**
     * Keeps the terminal to what the user needs. The consoles tell the pipeline's state in their own words, and most relays that a member
     * tries are addresses in other homes, whose silence is no news.
     */
    static void quiet(Environment environment) {
        if (environment.log().askedLevel() == null) {
            ConsoleLog.setLevel(environment, "warn");

            for (String noisy :
                    List.of("shoal.verticles.quic.RelayRegistrations", "shoal.verticles.coordinator.PlacementDriver")) {
                ConsoleLog.setLevel(environment, noisy, "error");
            }
        }
    }

    static void logByNames(Environment environment, LocalSwarmRecords book) {
        environment
                .log()
                .spellBy(message -> book.people().spell(book.inventory().spell(message)));
    }

    /** Ends on Ctrl-C without a report of each connection's loss. */
    void endOnSignal(Runnable atSignal) {
        for (String signal : unattended ? List.of("TERM") : List.of("INT", "TERM")) {
            environment.lifetime().onSignal(signal, () -> {
                environment.log().silence();
                atSignal.run();
                environment.lifetime().exit(CommandLine.ExitCode.OK);
            });
        }
    }
}
