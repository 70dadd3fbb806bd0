package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.io.InputStream;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.SocketException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.bridge.hash.BlockHashers;
import shoal.bridge.kernel.DeviceInfo;
import shoal.bridge.kernel.DeviceVerdict;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelProvider;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.ggml.GpuHardware;
import shoal.bridge.library.BaseLibrary;
import shoal.bridge.library.ForeignWriters;
import shoal.bridge.library.LibraryLoading;
import shoal.bridge.library.NativeLibrary;
import shoal.bridge.library.NumaNodes;
import shoal.bridge.library.PageInterleaving;
import shoal.codec.base.ByteSize;
import shoal.codec.base.Endpoint;
import shoal.engine.gpu.GgmlProvider;
import shoal.verticles.api.page.PageFiles;
import shoal.verticles.cli.common.ExitCodes;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.files.SecretOption;
import shoal.verticles.cli.machine.Capacities;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.environment.Environment;
import shoal.verticles.forecast.MachineCapacity;
import shoal.verticles.forecast.ModelRecommendation;
import shoal.verticles.forecast.ModelRequirements;
import shoal.verticles.forecast.SwarmCapacity;
import shoal.verticles.inferencestage.StageRegistry;
import shoal.verticles.lan.LocalNetworkPermission;
import shoal.verticles.lan.WslNat;
import shoal.verticles.machine.client.JoinCheck;
import shoal.verticles.machine.client.RouterCheck;
import shoal.verticles.machine.settings.OwnAddresses;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.quic.NativeQuic;
import shoal.verticles.quic.SocketBuffers;
import shoal.verticles.service.PidFile;
import shoal.verticles.service.SystemService;
import tools.jackson.databind.json.JsonMapper;

/** Checks whether this machine can run a node, and names a remedy for each problem. */
@Command(
        name = "doctor",
        description = "Say whether a node can run on this machine, and what would make it faster.",
        mixinStandardHelpOptions = true)
public final class DoctorCommand implements Callable<Integer> {
    /** What {@code models/README.md} beside the bundled model states. */
    public static final String BUNDLED_SHA256 = "9b72543c64621c8522af79905b72d0222b41e73286ba440add23572dd51be10d";

    private static final String BUNDLED_MODEL = "/models/stories-q8_0.gguf";
    private static final String MODELS = "models";

    /** Checks that share one line on a terminal when they are in order, so that the first line stays on the screen. */
    private static final String ROUTINE =
            "vector module|hashing|native QUIC|(UDP|TCP) port .*|IPv6|bundled model|build";

    private static final int JAVA_NEEDED = 25;
    private static final long MEMORY_NEEDED = 512L << 20;
    private static final long DISK_NEEDED = 64L << 20;
    private static final int BUFFER_BYTES = 1 << 16;

    @Mixin
    private final RoleOptions options = new RoleOptions();

    @Option(
            names = "--bootstrap",
            paramLabel = "HOST:PORT",
            description = "Also try the network, and the connections to and from this member of a cluster.")
    private @Nullable String bootstrap;

    @Mixin
    private final SecretOption secret = new SecretOption();

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    @Option(
            names = "--report",
            paramLabel = "FILE",
            description = "Also run each model family and tensor type on each GPU, and write a report to send.")
    private @Nullable Path reportFile;

    @Mixin
    private final SwarmStoreOption store;

    private final List<Finding> findings = new ArrayList<>();
    private final List<Map<String, Object>> devices = new ArrayList<>();

    private final Environment environment;

    DoctorCommand(Environment environment) {
        this.environment = environment;
        store = new SwarmStoreOption(environment);
    }

    /** The result of one check. */
    private enum Verdict {
        OK,
        /** The user should know this, but a node can run. */
        NOTE,
        /** No node can run. */
        MISSING
    }

    private record Finding(
            String what,
            Verdict verdict,
            String found,
            @Nullable String remedy) {
        String text() {
            return remedy == null ? found : found + ". " + remedy;
        }
    }

    @Override
    public Integer call() throws IOException {
        Profile profile = options.read(
                environment,
                reader -> reader.option("--secret-file", "cluster.secretFile", Objects.toString(secret.file(), null)));
        java();
        kernels();
        int beforeGpus = findings.size();
        devices(profile.compute().threadCount());
        List<Finding> ofGpus = List.copyOf(findings.subList(beforeGpus, findings.size()));
        hashing();
        quic();
        cores();
        memory();
        fit(profile.compute());
        disk(
                profile.store()
                                .directoryPath()
                                .equals(environment
                                        .profileReader()
                                        .read()
                                        .store()
                                        .directoryPath())
                        ? store.root()
                        : profile.store().directoryPath());
        quicPort(profile.quic());
        busPort(profile);
        ipv6();
        permissions();
        model();
        build();
        if (NativeQuic.whyUnavailable() == null) {
            network(profile, bootstrap == null ? null : Endpoint.parse(bootstrap));
        }
        boolean runs = findings.stream().noneMatch(finding -> finding.verdict() == Verdict.MISSING);
        if (jsonOption.isJson()) {
            environment.println(JsonMapper.shared().writeValueAsString(report(runs)));
        } else {
            print(ofGpus);
            environment.println(runs ? "A node can run here." : "A node cannot run here yet: mend what is missing.");
        }
        if (reportFile != null) {
            AtomicFile.write(
                    reportFile,
                    JsonMapper.shared().writerWithDefaultPrettyPrinter().writeValueAsString(report(runs)) + "\n");
            environment.note(
                    "The report is in " + reportFile + ". It names this machine's hardware, folders and addresses.");
        }
        return runs ? 0 : ExitCodes.FAILURE;
    }

    private void ok(String what, String found) {
        findings.add(new Finding(what, Verdict.OK, found, null));
    }

    private void not(Verdict verdict, String what, String found, String remedy) {
        findings.add(new Finding(what, verdict, found, remedy));
    }

    private void java() {
        int feature = Runtime.version().feature();
        String found = Runtime.version() + " of " + System.getProperty("java.vendor") + ", "
                + System.getProperty("os.name") + " " + System.getProperty("os.arch");
        if (feature >= JAVA_NEEDED) {
            ok("java", found);
        } else {
            not(Verdict.MISSING, "java", found, "Install JDK " + JAVA_NEEDED + ".");
        }
    }

    private void hashing() {
        BlockHashers.Choice choice = BlockHashers.choice();
        ok(
                "hashing",
                "SHA-256 by " + choice.hasher().name() + ", BLAKE3 by " + BlockHashers.blake3Provider()
                        + (choice.reason().isEmpty() ? "" : " (" + choice.reason() + ")"));
    }

    private void kernels() {
        boolean module = ModuleLayer.boot().findModule("jdk.incubator.vector").isPresent();
        if (module) {
            ok("vector module", "jdk.incubator.vector");
        } else {
            not(
                    Verdict.NOTE,
                    "vector module",
                    "not there, computing is slow",
                    "Start with ./shoal or java -jar shoal.jar from a full JDK; both ask for the module.");
        }
        try {
            var settings = KernelSettings.defaults();
            var choice = KernelChoice.of(settings);
            try (var opened = choice.provider().open(settings)) {
                String found = choice.describe().replaceFirst("^kernels: ", "") + ", " + opened.name();
                if (choice.faster().isEmpty()) {
                    ok("kernels", found);
                } else {
                    not(Verdict.NOTE, "kernels", found, String.join(" ", choice.faster()));
                }
            }
        } catch (RuntimeException | LinkageError failure) {
            not(Verdict.MISSING, "kernels", String.valueOf(failure.getMessage()), "Use a full JDK 25.");
        }
    }

    /** Lists the devices beside the CPU, and says whether each would be chosen automatically. */
    private void devices(int threads) {
        for (KernelProvider each : KernelChoice.deviceProviders()) {
            KernelProvider provider = each instanceof GgmlProvider ggml ? ggml.afresh() : each;
            if (provider.readiness() instanceof KernelProvider.Readiness.Missing(String reason, String remedy)) {
                not(Verdict.NOTE, provider.name(), reason + ", so no device computes through it", remedy);
            } else if (provider instanceof GgmlProvider ggml) {
                gpus(ggml, threads);
            } else {
                for (DeviceInfo device : provider.devices()) {
                    double copied = KernelChoice.measured(provider, device);
                    list(
                            device,
                            copied,
                            Verdict.OK,
                            bandwidth(copied) + (device.processor() ? "; a CPU:" : ";")
                                    + " used only if asked for with --device " + device.id());
                }
            }
        }
    }

    private void gpus(GgmlProvider ggml, int threads) {
        for (String found : ggml.faults().isEmpty() ? List.of(ggml.found()) : ggml.faults()) {
            findings.add(new Finding(
                    "ggml",
                    ggml.devices().isEmpty() || !ggml.faults().isEmpty() ? Verdict.NOTE : Verdict.OK,
                    found,
                    null));
        }
        for (DeviceInfo device : ggml.devices()) {
            environment.note("Trying " + device.id() + " …");
            DeviceVerdict verdict = ggml.verdict(device.id(), threads);
            Map<String, Object> told =
                    list(device, 0, verdict.fault().isEmpty() ? Verdict.OK : Verdict.NOTE, "; " + verdict.describe());
            told.put(
                    "trial",
                    Map.of(
                            "fault",
                            verdict.fault(),
                            "decode",
                            verdict.decode(),
                            "prefill",
                            verdict.prefill(),
                            "bytes_per_second",
                            verdict.bytesPerSecond(),
                            "imports_files",
                            verdict.fault().isEmpty() && ggml.importsFiles(device.id())));
            if (reportFile != null) {
                environment.note("Comparing a model of each family and type on " + device.id() + " …");
                told.put("models", ggml.check(device.id()));
            }
        }
        ggml.outdated().ifPresent(old -> findings.add(new Finding("ggml", Verdict.NOTE, old.text(), null)));
        if (!ggml.devices().isEmpty()) {
            ggml.slowCpuBackEnd(threads).ifPresent(slow -> findings.add(new Finding("ggml", Verdict.NOTE, slow, null)));
            KernelChoice.Opened opened = KernelChoice.open(new KernelSettings(null, threads));
            opened.kernels().close();
            ok("--device auto", opened.provider());
        }
    }

    private Map<String, Object> list(DeviceInfo device, double copied, Verdict verdict, String more) {
        var told = new LinkedHashMap<String, Object>();
        told.put("id", device.id());
        told.put("name", device.name());
        told.put("driver", device.driver());
        told.put("memory_bytes", device.memoryBytes());
        told.put("bytes_per_second", Math.round(copied));
        told.put("processor", device.processor());
        devices.add(told);
        findings.add(new Finding(
                device.id(),
                verdict,
                device.name() + ", " + mib(device.memoryBytes()) + ", " + device.driver() + more,
                null));
        return told;
    }

    private static String bandwidth(double bytesPerSecond) {
        return bytesPerSecond == 0
                ? "; it can't be used: try it with --device to see why"
                : String.format(Locale.ROOT, ", copies %.1f GB/s within its memory", bytesPerSecond / 1e9);
    }

    private void quic() {
        String why = NativeQuic.whyUnavailable();
        String brought = "brought for " + String.join(", ", NativeQuic.platforms());
        if (why == null) {
            ok("native QUIC", "loads; " + brought);
        } else {
            not(
                    Verdict.MISSING,
                    "native QUIC",
                    why + "; " + brought,
                    "Use one of these systems, with a temporary directory that programs may be run from.");
        }
    }

    private void cores() {
        ok(
                "cores",
                Runtime.getRuntime().availableProcessors() + ", of which "
                        + KernelSettings.defaults().threads() + " compute");
        int nodes = NumaNodes.find(Path.of("/")).size();
        if (nodes > 1 && PageInterleaving.isAllowed()) {
            ok("NUMA", nodes + " nodes, over which a running machine spreads each model's weights");
        } else if (nodes > 1) {
            not(
                    Verdict.NOTE,
                    "NUMA",
                    nodes + " nodes, and this process may not move weights between them",
                    "Allow the system call move_pages, or keep Shoal on one node with --cpuset-cpus or numactl.");
        }
    }

    private void memory() {
        long total = StageRegistry.machineMemoryBytes();
        if (total >= MEMORY_NEEDED) {
            ok("memory", mib(total));
        } else {
            not(Verdict.MISSING, "memory", mib(total), "A node needs " + mib(MEMORY_NEEDED) + ".");
        }
    }

    /** Names the model that {@code search} recommends first. */
    private void fit(Profile.Compute compute) {
        String remedy = "'shoal search' shows what each model needs.";
        try {
            SwarmCapacity swarm = compute.memoryBytes() > 0
                    ? Capacities.alone(environment, compute, ModelRequirements.types(ModelRecommendation.needs()))
                    : Capacities.survey(environment, store, ModelRecommendation.needs());
            String room = ByteSize.text(swarm.machines().stream()
                            .mapToLong(MachineCapacity::memoryBytes)
                            .sum()) + " of memory for models";
            ModelRecommendation.of(swarm).stream()
                    .map(pick -> pick.model().entry())
                    .findFirst()
                    .ifPresentOrElse(
                            entry -> ok(
                                    MODELS,
                                    entry.name() + " (" + ByteSize.text(entry.size()) + ") "
                                            + swarm.forecast(ModelRequirements.of(entry))
                                                    .where() + ". There are " + room + "; " + remedy),
                            () -> not(Verdict.NOTE, MODELS, "Only the smallest models fit into " + room, remedy));
        } catch (IOException | RuntimeException | LinkageError failure) {
            findings.add(
                    new Finding(MODELS, Verdict.NOTE, "Which models fit is not known: " + failure.getMessage(), null));
        }
    }

    private void disk(Path directory) {
        Path at = directory.toAbsolutePath();
        while (!Files.exists(at) && at.getParent() != null) {
            at = at.getParent();
        }
        String remedy = "Choose another with SHOAL_STORE, or for a role with --set store.directory=DIR.";
        try {
            long free = at.toRealPath().toFile().getUsableSpace();
            String found = directory + ": " + mib(free) + " free";
            if (!Files.isDirectory(at) || !Files.isWritable(at)) {
                not(Verdict.MISSING, "disk", at + " may not be written", remedy);
            } else if (free < DISK_NEEDED) {
                not(Verdict.MISSING, "disk", found, "Make room. " + remedy);
            } else {
                ok("disk", found);
            }
        } catch (IOException failure) {
            not(Verdict.MISSING, "disk", at + ": " + failure.getMessage(), remedy);
        }
    }

    private void quicPort(Profile.Quic quic) {
        String what = "UDP port " + quic.port();
        try (var socket = new DatagramSocket(new InetSocketAddress(quic.host(), quic.port()))) {
            ok(what, "free on " + quic.host() + (quic.port() == 0 ? ", as " + socket.getLocalPort() : ""));
        } catch (SocketException | IllegalArgumentException taken) {
            if (isOwnPort(quic.port())) {
                ok(what, "used by the Shoal that runs here");
                return;
            }
            not(
                    Verdict.NOTE,
                    what,
                    quic.host() + ": " + taken.getMessage(),
                    "Another Shoal may run here; choose another port with --port, or 0 for any free one.");
        }
    }

    private boolean isOwnPort(int port) {
        try {
            return store.findIfAny().orElse(null) instanceof MachineStore machine
                    && PidFile.read(LocalSwarmRecords.files(machine.path()))
                            .filter(note -> note.quic().port() == port)
                            .isPresent();
        } catch (IOException unreadable) {
            return false;
        }
    }

    private void busPort(Profile profile) {
        String what = "TCP port " + profile.cluster().port();
        try (var socket = new ServerSocket(
                profile.cluster().port(),
                1,
                new OwnAddresses(profile).choose(null).bind())) {
            ok(what, "free on " + socket.getInetAddress().getHostAddress());
        } catch (ProfileException unusable) {
            findings.add(new Finding(what, Verdict.MISSING, String.valueOf(unusable.getMessage()), null));
        } catch (IOException taken) {
            not(
                    Verdict.NOTE,
                    what,
                    String.valueOf(taken.getMessage()),
                    "Nothing need be done: the next free port is taken.");
        }
    }

    /** Without a named host nothing leaves the machine. */
    private void network(Profile profile, @Nullable Endpoint member) throws IOException {
        String software = "shoal " + Version.number();
        List<Endpoint> named = profile.relay().relays();
        for (Endpoint relay : named.isEmpty() && member != null ? List.of(member) : named) {
            add(RouterCheck.run(environment, profile, relay, software));
        }
        if (member != null) {
            add(JoinCheck.run(environment, profile, member, software));
        } else if (named.isEmpty()) {
            not(Verdict.NOTE, "routers", "not checked", "Name a rendezvous to ask with --relay HOST.");
        }
    }

    private void add(List<JoinCheck.Finding> checked) {
        for (JoinCheck.Finding each : checked) {
            Verdict verdict = each.blocks() ? Verdict.MISSING : each.remedy() == null ? Verdict.OK : Verdict.NOTE;
            findings.add(new Finding(each.what(), verdict, each.found(), each.remedy()));
        }
    }

    private void permissions() {
        if (WslNat.isHere()) {
            not(Verdict.NOTE, "this machine", WslNat.CAUSE, WslNat.REMEDY);
        }
        SocketBuffers.cap().ifPresent(cap -> findings.add(new Finding("network", Verdict.NOTE, cap, null)));
        if (LocalNetworkPermission.isRefused()) {
            not(Verdict.NOTE, "local network", LocalNetworkPermission.REFUSED, LocalNetworkPermission.REMEDY);
        } else if (LocalNetworkPermission.isNeeded()
                && environment.home().directory() != null
                && SystemService.ofSystem(environment).isInstalled()) {
            not(
                    Verdict.NOTE,
                    "local network",
                    "the service needs a permission of macOS that this terminal does not; shoal status says if it lacks it",
                    LocalNetworkPermission.REMEDY);
        }
        if (ForeignWriters.ofNewFileIn(LibraryLoading.folder()) instanceof String fault) {
            not(
                    Verdict.NOTE,
                    "temporary folder",
                    "native code is unpacked there, and " + fault,
                    "If other people use this machine, name a folder of your own with -Djava.io.tmpdir in JAVA_TOOL_OPTIONS.");
        }
    }

    private void ipv6() {
        try (var socket = new DatagramSocket(new InetSocketAddress(InetAddress.getByName("::1"), 0))) {
            ok("IPv6", "loopback " + socket.getLocalAddress().getHostAddress());
        } catch (IOException none) {
            not(
                    Verdict.NOTE,
                    "IPv6",
                    String.valueOf(none.getMessage()),
                    "IPv4 does all that is needed; turn IPv6 on in the system if you want it.");
        }
    }

    /** Repeats what {@code ./shoal} has told a user who built without a tool. */
    private void build() {
        boolean hasKernels = BaseLibrary.isInBuild();
        String remedy = "'./shoal build' offers to install it.";
        if (!hasKernels) {
            not(
                    Verdict.NOTE,
                    "build",
                    "there are no native kernels for " + NativeLibrary.platform() + ": models run slower",
                    KernelOffer.remedy());
        }
        if (!PageFiles.HAS_WLLAMA) {
            not(Verdict.NOTE, "build", "without npm, the page cannot keep a model on a device", remedy);
        }
        if (hasKernels && PageFiles.HAS_WLLAMA) {
            ok("build", "has the native kernels and wllama");
        }
    }

    private void model() throws IOException {
        try (InputStream in = DoctorCommand.class.getResourceAsStream(BUNDLED_MODEL)) {
            if (in == null) {
                not(Verdict.NOTE, "bundled model", "not in the jar", "Build the jar again; demo needs --model FILE.");
                return;
            }
            MessageDigest digest = MessageDigest.getInstance("SHA-256");
            var buffer = new byte[BUFFER_BYTES];
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                digest.update(buffer, 0, n);
            }
            String hash = HexFormat.of().formatHex(digest.digest());
            if (hash.equals(BUNDLED_SHA256)) {
                ok("bundled model", "SHA-256 " + hash);
            } else {
                not(
                        Verdict.NOTE,
                        "bundled model",
                        "SHA-256 " + hash + " is not " + BUNDLED_SHA256,
                        "Build the jar again.");
            }
        } catch (NoSuchAlgorithmException impossible) {
            throw new IllegalStateException(impossible);
        }
    }

    private Map<String, Object> report(boolean runs) {
        var checks = new ArrayList<Map<String, @Nullable Object>>();
        for (Finding finding : findings) {
            var check = new LinkedHashMap<String, @Nullable Object>();
            check.put("what", finding.what());
            check.put("verdict", finding.verdict().name().toLowerCase(Locale.ROOT));
            check.put("found", finding.found());
            check.put("remedy", finding.remedy());
            checks.add(check);
        }
        var report = new LinkedHashMap<String, Object>();
        report.put("node_can_run", runs);
        report.put("version", Version.number());
        report.put("checks", checks);
        report.put("devices", devices);
        return report;
    }

    /** What fits comes first, then what needs the user, and then what is in order. */
    private void print(List<Finding> ofGpus) {
        TerminalSize size = TerminalSize.now(environment);
        findings.stream()
                .filter(finding -> finding.what().equals(MODELS))
                .forEach(finding -> environment.println(size.wrap(finding.text()) + "\n"));
        List<Finding> routine = findings.stream()
                .filter(finding -> TerminalSize.isTerminal(environment)
                        && finding.verdict() == Verdict.OK
                        && finding.what().matches(ROUTINE))
                .toList();
        var folded = new Finding(
                "also",
                Verdict.OK,
                routine.stream().map(Finding::what).collect(Collectors.joining(", ")) + " (--json has the details)",
                null);
        // Without a GPU, its libraries are not missed.
        List<Finding> needless = TerminalSize.isTerminal(environment)
                        && devices.isEmpty()
                        && GpuHardware.find(environment.variables()).isEmpty()
                ? ofGpus
                : List.of();
        Stream.of(
                        findings,
                        needless.isEmpty()
                                ? List.<Finding>of()
                                : List.of(new Finding("GPU", Verdict.OK, "none found, so the CPU computes", null)),
                        routine.isEmpty() ? List.<Finding>of() : List.of(folded))
                .flatMap(List::stream)
                .filter(finding ->
                        !finding.what().equals(MODELS) && !routine.contains(finding) && !needless.contains(finding))
                .sorted(Comparator.comparing(Finding::verdict).reversed())
                .forEach(finding -> environment.println(size.wrap(
                        String.format(
                                Locale.ROOT,
                                "%-8s %-14s ",
                                finding.verdict().name().toLowerCase(Locale.ROOT),
                                finding.what()),
                        finding.text())));
    }

    private static String mib(long bytes) {
        return String.format(Locale.ROOT, "%,d MiB", bytes >> 20);
    }
}
