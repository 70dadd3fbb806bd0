package shoal.verticles.cli;

import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.module.ModuleFinder;
import java.lang.module.ResolvedModule;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.hash.BlockHashers;
import shoal.bridge.library.BaseLibrary;
import shoal.bridge.library.BesideJar;
import shoal.bridge.library.NativeExec;
import shoal.bridge.library.Windows;
import shoal.codec.metainfo.BlockHasher;

/**
 * Restarts this program with the JVM flags that a manifest cannot give. On Unix it uses
 * {@code execv}, which keeps the process id, so signals reach it. Elsewhere it starts a child.
 */
public final class Relaunch {
    private static final String MARK = "shoal.relaunched";
    private static final String VECTOR_MODULE = "jdk.incubator.vector";
    private static final String VECTORS = "--add-modules=" + VECTOR_MODULE;
    private static final String KEPT_ERROR = "shoal.stderr";

    /** As the JVM names it. */
    private static final String ASCII = "ANSI_X3.4-1968";

    /**
     * Heap objects are small and short-lived. A small young generation stays in the processor's caches, while the
     * default one would sweep through 100 MB.
     */
    private static final String YOUNG = "-Xmn16m";

    /**
     * The AOT caches need compressed pointers, which the JVM drops for a heap of 30 GB. This caps only the heap that the JVM chooses by
     * itself; weights and KV caches are not on the heap.
     */
    private static final String HEAP_LIMIT = "-XX:ErgoHeapSizeLimit=28g";

    /** The collector lets garbage fill the first heap before it looks at old objects. By default that is a 64th of the machine's memory. */
    private static final String FIRST_HEAP = "-Xms80m";

    /** An AOT cache that is mapped where it was made needs no patching, which would copy 50 MB of it in each process. */
    private static final String UNMOVED_CACHE = "-XX:ArchiveRelocationMode=0";

    /**
     * The JDK's callers of its AES-GCM and SHA intrinsics, which only C2 uses. They run once for each TLS record, so at the usual
     * thresholds hundreds of megabytes would pass before C2 compiles them. A JVM ignores a name that it does not have.
     */
    private static final List<String> INTRINSIC_CALLERS = List.of(
            "com.sun.crypto.provider.GHASH::update",
            "com.sun.crypto.provider.CounterMode::crypt",
            "com.sun.crypto.provider.GaloisCounterMode::implGCMCrypt",
            "com.sun.crypto.provider.AESCrypt::encryptBlock",
            "sun.security.provider.SHA::implCompress",
            "sun.security.provider.SHA2::implCompress",
            "sun.security.provider.DigestBase::implCompressMultiBlock");

    /**
     * These follow {@link #MOVER_FLAGS} where a command needs TLS or SHA-1: without C2, TLS runs at 25 MB/s. The high
     * thresholds keep C2 away from all other code, where it costs more than it gains. C1 gathers no profiles, which
     * would cost a seeder a quarter of its processor time. The profiles in the AOT cache were taken without C2, and
     * would hold each method at C1.
     */
    static final List<String> WEB_FLAGS = withEarlyIntrinsics(
            "0.00001",
            "-XX:TieredStopAtLevel=4",
            "-XX:Tier4InvocationThreshold=1000000",
            "-XX:Tier4MinInvocationThreshold=1000000",
            "-XX:Tier4CompileThreshold=3000000",
            "-XX:Tier4BackEdgeThreshold=8000000",
            "-XX:+UnlockDiagnosticVMOptions",
            "-XX:-C1ProfileCalls",
            "-XX:-C1ProfileBranches",
            "-XX:-C1ProfileVirtualCalls",
            "-XX:-C1ProfileInlinedCalls",
            "-XX:-C1ProfileCheckcasts",
            "-XX:TypeProfileLevel=0",
            "-XX:-AOTReplayTraining");

    /** For a process that computes with any kernels. {@link #computingFlags} leaves the vector module out where it can. */
    public static final List<String> FLAGS = withEarlyIntrinsics(
            "0.002",
            VECTORS,
            "--enable-native-access=ALL-UNNAMED",
            "--sun-misc-unsafe-memory-access=allow",
            "--add-exports=java.base/jdk.internal.ref=ALL-UNNAMED",
            "--add-opens=java.base/java.lang=ALL-UNNAMED",
            "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
            "--add-opens=java.management/sun.management=ALL-UNNAMED",
            "--add-opens=jdk.management/com.sun.management.internal=ALL-UNNAMED",
            "-XX:+UseSerialGC",
            HEAP_LIMIT,
            YOUNG,
            "-Djdk.reflect.useNativeAccessorOnly=true",
            "-Dio.netty.jfr.enabled=false",
            "-XX:+UnlockDiagnosticVMOptions",
            UNMOVED_CACHE,
            FIRST_HEAP,
            // By default a collection leaves the heap three times as large as what lives in it.
            "-XX:MinHeapFreeRatio=15",
            "-XX:MaxHeapFreeRatio=25",
            "-XX:-ShrinkHeapInSteps",
            // The C library keeps what the compilers have freed. Only glibc can give it back, and other systems would
            // warn.
            "-XX:TrimNativeHeapInterval=30000",
            "-Xlog:trimnative=off",
            "-XX:AsyncDeflationInterval=10000"); // At rest it would wake a thread four times a second.

    /**
     * With native kernels little Java is hot, and C2 at its usual thresholds would take more processor time until the first token than all
     * other threads together. So what runs once for a token or a request stays with C1 for long. It gets there early, since the
     * interpreter is several times slower, and counts only the types at its calls: all of C1's profiles would double its time.
     */
    private static final List<String> LATE_COMPILERS = List.of(
            "-XX:-AOTReplayTraining",
            "-XX:Tier0InvokeNotifyFreqLog=4",
            "-XX:Tier3InvocationThreshold=30",
            "-XX:Tier3MinInvocationThreshold=15",
            "-XX:Tier3CompileThreshold=500",
            "-XX:Tier3BackEdgeThreshold=10000",
            "-XX:-C1ProfileBranches",
            "-XX:-C1ProfileCheckcasts",
            "-XX:TypeProfileLevel=0",
            "-XX:Tier4InvocationThreshold=40000",
            "-XX:Tier4MinInvocationThreshold=5000",
            "-XX:Tier4CompileThreshold=200000",
            "-XX:Tier4BackEdgeThreshold=400000");

    /**
     * The flags of commands that only move files. These hash in native code, and either end soon or wait for the
     * network. C2 costs them more than it gains (half of the processor time of fetching 1 GiB), and so do Netty's JFR
     * events and generated reflection accessors.
     */
    static final List<String> MOVER_FLAGS = List.of(
            "--enable-native-access=ALL-UNNAMED",
            "--sun-misc-unsafe-memory-access=allow",
            "-XX:+UseSerialGC",
            HEAP_LIMIT,
            YOUNG,
            "-XX:TieredStopAtLevel=1",
            "-Djdk.reflect.useNativeAccessorOnly=true",
            "-Dio.netty.jfr.enabled=false");

    /**
     * These follow {@link #FLAGS} for a role that lives for seconds, as in the demo. It ends before C2, or compiling by
     * the profiles in the AOT cache, would pay.
     */
    private static final List<String> SHORT_LIVED_FLAGS = List.of("-XX:TieredStopAtLevel=1", "-XX:-AOTReplayTraining");

    private static final List<String> LIGHT = List.of(
            "seed",
            "tracker",
            "fetch",
            "rehearse",
            "run",
            "pull",
            "list",
            "ps",
            "stop",
            "cancel",
            "launch",
            "show",
            "cp",
            "ls",
            "rm",
            "pin",
            "push",
            "torrent",
            "verify-file",
            "status",
            "config",
            "down",
            "restart",
            "logs",
            "service",
            "pause",
            "resume",
            "invite",
            "members",
            "people",
            "remove",
            "leave",
            "forget",
            "completion",
            "--help",
            "-h",
            "--version",
            "-V");

    private static final Set<String> TRANSFERS = Set.of("seed", "fetch", "rehearse");
    private static final Set<String> HASHING = Set.of("seed", "fetch", "push", "torrent", "verify-file");

    /** The AOT cache of {@code rehearse}, which the build writes beside the jar. */
    static final String MOVER_NOTES = "shoal.aot";

    /** The AOT cache of {@code rehearse-roles}. */
    static final String ROLE_NOTES = "shoal-roles.aot";

    /** The AOT cache of {@code rehearse-machine}. */
    static final String MACHINE_NOTES = "shoal-machine.aot";

    /** The transport's native libraries, unpacked by the build. */
    static final String LIBRARIES = ".shoal/native";

    /** Says whether Linux grants huge pages. {@code start.sh} reads it too. */
    private static final Path LARGE_PAGES = Path.of("/sys/kernel/mm/transparent_hugepage/enabled");

    private Relaunch() {}

    /** Whether this is a command that will need the transport at once. */
    static boolean isTransfer(String[] args) {
        return args.length > 0
                && TRANSFERS.contains(args[0])
                && !(args.length > 1 && args[1].regionMatches(true, 0, "https://", 0, 8));
    }

    /** {@code start.sh} makes the same test. */
    static boolean isMachine(String[] args) {
        return args.length > 0 && (args[0].equals("up") || args[0].equals("serve") || args[0].equals("join"));
    }

    /** @param scale of the thresholds, such that about ten calls reach them */
    private static List<String> withEarlyIntrinsics(String scale, String... others) {
        var flags = new ArrayList<>(List.of(others));
        flags.add("-XX:CompileCommand=quiet");
        for (String method : INTRINSIC_CALLERS) {
            flags.add("-XX:CompileCommand=CompileThresholdScaling," + method + "," + scale);
        }
        return List.copyOf(flags);
    }

    /** Plain HTTP counts too, because it often redirects to HTTPS, and so do web seeds and v1 torrents. {@code start.sh} makes the same test. */
    private static boolean needsIntrinsics(String[] args) {
        return String.join(" ", args)
                .matches("(?s)(seed|torrent|tracker) .*|.*(://|[wW][sS]=|\\.torrent|--public|--peer ).*|.*(?i:btih).*");
    }

    /** Returns the JVM flags for a command. */
    static List<String> flags(Path jar, String[] args) {
        if (isMachine(args)) {
            return withNotes(computingFlags(), jar, MACHINE_NOTES);
        }
        if (!light().contains(args.length == 0 ? "--help" : args[0])) {
            return roleFlags(jar);
        }
        var flags = new ArrayList<>(moverFlags(jar));
        if (needsIntrinsics(args)) {
            flags.addAll(WEB_FLAGS);
        }
        return flags;
    }

    /** Returns the commands that need no Vector API. Without native hashing, every command needs it. */
    static List<String> light() {
        return BaseLibrary.isInBuild() ? LIGHT : List.of();
    }

    static List<String> moverFlags(Path jar) {
        var flags = new ArrayList<>(MOVER_FLAGS);
        if (hasLargePages()) {
            flags.add("-XX:+UseTransparentHugePages"); // A heap in huge pages takes fewer page faults.
        }
        return withNotes(flags, jar, MOVER_NOTES);
    }

    private static boolean hasLargePages() {
        try {
            return !Windows.IS_HERE && !Files.readString(LARGE_PAGES).contains("[never]");
        } catch (IOException otherSystem) {
            return false;
        }
    }

    /**
     * {@link #FLAGS}, without the vector module where the build has native kernels. An incubator module keeps the JVM from linking classes
     * ahead of time, which costs a quarter of a start. Should it be needed after all, {@link #withVectors} adds it.
     */
    static List<String> computingFlags() {
        return BaseLibrary.isInBuild()
                ? Stream.concat(FLAGS.stream().filter(flag -> !flag.equals(VECTORS)), LATE_COMPILERS.stream())
                        .toList()
                : FLAGS;
    }

    /** {@link #computingFlags} for a process that runs this jar. */
    public static List<String> roleFlags(Path jar) {
        return withNotes(computingFlags(), jar, ROLE_NOTES);
    }

    /** For a role that lives for seconds. */
    static List<String> shortLivedFlags(@Nullable Path jar) {
        var flags = new ArrayList<>(jar == null ? FLAGS : roleFlags(jar));
        flags.addAll(SHORT_LIVED_FLAGS);
        return flags;
    }

    /** {@link #roleFlags} for a process that runs what this one does. */
    static List<String> ownRoleFlags() {
        Path jar = jar();
        return jar == null ? FLAGS : roleFlags(jar);
    }

    /** Adds the AOT cache and the native libraries beside the jar, if they were made of it. */
    private static List<String> withNotes(List<String> needed, Path jar, String name) {
        var flags = new ArrayList<>(needed);
        Path notes = jar.resolveSibling(name);
        if (BesideJar.isOf(jar, notes)) {
            flags.add("-XX:AOTCache=" + notes);
            flags.add("-Xlog:aot=off");
            flags.add("-Xlog:cds=off");
        }
        Path libraries = jar.resolveSibling(LIBRARIES);
        if (BesideJar.isOf(jar, libraries)) {
            flags.add("-Djava.library.path=" + libraries);
        }
        return flags;
    }

    /** Marks a file as made of this jar, by giving it the jar's time. Does nothing if it could not be made. */
    static void dedicate(Path jar, Path file) throws IOException {
        if (Files.exists(file)) {
            Files.setLastModifiedTime(file, Files.getLastModifiedTime(jar));
        }
    }

    /** The entry point of the jar. A process passes here twice, so the first pass loads as few classes as it can. */
    public static void main(String[] given) {
        String[] args = Windows.IS_HERE ? WindowsChild.begin(given) : given;
        if (needsFlags()) {
            Path jar = jar();
            if (jar != null) {
                startAgain(flags(jar, args), jar.toString(), Relaunch.class, args);
            }
        }
        Main.main(args);
    }

    /**
     * Relaunches another program whose class path holds the jar. It returns if the flags are set already, or cannot be
     * set.
     */
    public static void withFlags(Class<?> main, String[] args) {
        if (needsFlags() && jar() != null) {
            startAgain(FLAGS, System.getProperty("java.class.path"), main, args);
        }
    }

    /** Says whether this process still has to be relaunched. */
    private static boolean needsFlags() {
        restoreStandardError();
        return System.getProperty(MARK) == null && !hasVectors();
    }

    static boolean hasVectors() {
        for (ResolvedModule module : ModuleLayer.boot().configuration().modules()) {
            if (module.name().equals(VECTOR_MODULE)) {
                return true;
            }
        }
        return false;
    }

    /** Starts this command again with the vector module. It returns if this JVM has that, or cannot be replaced. */
    static void withVectors(String[] args) {
        restart(List.of(VECTORS), LATE_COMPILERS, args);
    }

    /**
     * Starts a command that hashes files again with C2, where the native library has no SHA-256 for this processor. The flags beside the jar
     * cannot say so, since a package is made on another machine.
     */
    static void withFastHashing(String[] args) {
        if (args.length > 0
                && HASHING.contains(args[0])
                && BlockHashers.best().name().equals(BlockHasher.plain().name())) {
            restart(
                    FLAGS,
                    Stream.concat(MOVER_FLAGS.stream(), WEB_FLAGS.stream()).toList(),
                    args);
        }
    }

    /** @param added has the vector module, which a runtime from jlink may lack */
    private static void restart(List<String> added, List<String> dropped, String[] args) {
        if (!hasVectors() && ModuleFinder.ofSystem().find(VECTOR_MODULE).isPresent() && jar() instanceof Path jar) {
            var flags = new ArrayList<>(added);
            ManagementFactory.getRuntimeMXBean().getInputArguments().stream()
                    .filter(flag -> !flag.startsWith("-XX:AOTCache") && !flag.startsWith("-D" + KEPT_ERROR))
                    .filter(flag -> !dropped.contains(flag))
                    .forEach(flags::add);
            start(flags, jar.toString(), Relaunch.class, List.of(args));
        }
    }

    /** Returns only if the relaunch fails. Shoal then uses slower kernels, and tells the user. */
    private static void startAgain(List<String> needed, String classPath, Class<?> main, String[] args) {
        List<String> own = ownArguments();
        int program = own.indexOf("-jar");
        var flags = new ArrayList<>(needed);
        flags.addAll(program < 0 ? ManagementFactory.getRuntimeMXBean().getInputArguments() : own.subList(0, program));
        start(flags, classPath, main, program < 0 ? List.of(args) : own.subList(program + 2, own.size()));
    }

    private static void start(List<String> flags, String classPath, Class<?> main, List<String> args) {
        var command = new ArrayList<String>();
        command.add(Path.of(System.getProperty("java.home"), "bin", program()).toString());
        command.addAll(flags);
        command.add("-D" + MARK + "=true");
        // With -jar the JVM would read the jar's long index twice.
        var rest = new ArrayList<>(List.of("-cp", classPath, main.getName()));
        for (String argument : args) {
            rest.add(Windows.IS_HERE && main == Relaunch.class ? WindowsChild.encode(argument) : argument);
        }
        if (Windows.IS_HERE) {
            runChild(command, rest, args);
        } else {
            command.addAll(rest);
            replaceProcess(command);
        }
    }

    /**
     * Returns this JVM's command line. Linux has it much sooner than the management API, and as it was typed: without a
     * locale, the JVM mangles letters beyond ASCII.
     */
    private static List<String> ownArguments() {
        try {
            String[] words = Files.readString(Path.of("/proc/self/cmdline")).split("\0", -1);
            return List.of(words)
                    .subList(1, words.length - 1); // The first word is the program, and the last one is empty.
        } catch (IOException notLinux) {
            return List.of(ProcessHandle.current().info().arguments().orElse(new String[0]));
        }
    }

    /** Null if this runs from classes. */
    static @Nullable Path jar() {
        return BesideJar.jarOf(Relaunch.class);
    }

    /** A process that Windows has started without a window must not open one. */
    private static String program() {
        return !Windows.IS_HERE
                ? "java"
                : ProcessHandle.current().info().command().orElse("").endsWith("javaw.exe") ? "javaw.exe" : "java.exe";
    }

    private static void runChild(List<String> java, List<String> rest, List<String> typed) {
        try {
            System.exit(WindowsChild.run(java, rest, typed));
        } catch (IOException | InterruptedException failure) {
            complain(String.valueOf(failure.getMessage()));
        }
    }

    /**
     * Hides standard error while the new JVM boots, since it warns that the vector module is an incubator. {@link
     * #restoreStandardError} restores it.
     */
    private static void replaceProcess(List<String> command) {
        try {
            int kept = -1;
            if (command.contains(VECTORS)) {
                kept = NativeExec.hideError();
                command.add(1, "-D" + KEPT_ERROR + "=" + kept);
            }
            if (ASCII.equals(System.getProperty("sun.jnu.encoding"))) { // There is no locale, as in a container.
                command.addAll(0, List.of("/usr/bin/env", "LC_ALL=C.UTF-8"));
            }
            try {
                NativeExec.replaceProcess(command);
            } finally {
                if (kept >= 0) {
                    NativeExec.showError(kept);
                }
            }
        } catch (IOException failure) {
            complain(String.valueOf(failure.getMessage()));
        }
    }

    private static void restoreStandardError() {
        String kept = System.getProperty(KEPT_ERROR);
        if (kept == null) {
            return;
        }
        try {
            NativeExec.showError(Integer.parseInt(kept));
        } catch (IOException | NumberFormatException failure) {
            System.out.println("shoal: standard error could not be restored: " + failure.getMessage());
        }
    }

    private static void complain(String reason) {
        System.err.println("shoal: could not start itself with the vector module (" + reason
                + "); computing will be slow. Run: java " + VECTORS + " -jar …");
    }
}
