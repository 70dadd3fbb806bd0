package shoal.engine.gpu;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.device.KernelCache;
import shoal.bridge.kernel.ggml.GgmlFiles;
import shoal.codec.base.Bounds;

/** Asks {@link TrialMain} in a child process, and remembers its answers until ggml or a driver changes. */
record TrialProcess(GgmlFiles files, Map<String, String> environment, KernelCache cache) {
    private static final System.Logger LOG = System.getLogger(TrialProcess.class.getName());

    /** It changes with the trial. */
    private static final String VERSION = "3";

    /** A driver's first start may compile shaders for minutes. */
    private static final Duration MOST_SILENCE = Duration.ofMinutes(5);

    /** A driver that found nothing, or crashed, may not have been ready. */
    private static final Duration FAILURES_ARE_KEPT = Duration.ofHours(1);

    private static final Duration PROGRESS_INTERVAL = Duration.ofMinutes(1);

    private static final String ROW = "shoal-row\t";
    private static final String FAULT = "shoal-fault\t";

    /** @param fault why the child did not finish, or empty */
    record Answer(List<List<String>> rows, String fault) {
        static Answer of(String output) {
            return new Answer(
                    behind(ROW, output).map(row -> List.of(row.split("\t", -1))).toList(),
                    behind(FAULT, output).findFirst().orElse(""));
        }

        private static Stream<String> behind(String mark, String output) {
            return output.lines().filter(line -> line.startsWith(mark)).map(line -> line.substring(mark.length()));
        }
    }

    /** Drivers print what they like, so the child's own lines are marked. */
    static String row(Object... cells) {
        return Stream.of(cells).map(TrialProcess::cell).collect(Collectors.joining("\t", "\n" + ROW, "\n"));
    }

    static String fault(Object why) {
        return "\n" + FAULT + cell(why) + "\n";
    }

    private static String cell(Object value) {
        return value.toString().replaceAll("\\p{Cc}", " ");
    }

    /** It cannot if a launcher has loaded Shoal from a nested jar, or in its own way. */
    static boolean canStart() {
        return ClassLoader.getSystemResource(TrialMain.class.getName().replace('.', '/') + ".class") != null;
    }

    Answer ask(List<String> question, boolean afresh) {
        String name = KernelCache.key(VERSION, drivers(), question.toString()) + ".trial";
        // Two trials at once would spoil each other's times.
        synchronized (TrialProcess.class) {
            if (!afresh
                    && cache.find(name) instanceof byte[] kept
                    && recall(new String(kept, StandardCharsets.UTF_8)) instanceof Answer known) {
                return known;
            }
            if (!afresh && question.getFirst().equals(TrialMain.TRY)) {
                LOG.log(
                        System.Logger.Level.INFO,
                        "trying ggml's " + question.get(1) + " device " + question.get(2) + ", once for this driver");
            }
            String output = run(question);
            Answer answer = Answer.of(output);
            boolean lasts = answer.fault().isEmpty() && !answer.rows().isEmpty();
            String entry = (lasts ? Instant.MAX : Instant.now().plus(FAILURES_ARE_KEPT)) + "\n" + output;
            cache.keep(name, (KernelCache.key(entry) + "\n" + entry).getBytes(StandardCharsets.UTF_8));
            return answer;
        }
    }

    /** An entry has its checksum, when it expires, and the output. */
    private static @Nullable Answer recall(String entry) {
        String[] parts = entry.split("\n", 3);
        return parts.length == 3
                        && parts[0].equals(KernelCache.key(parts[1] + "\n" + parts[2]))
                        && Instant.parse(parts[1]).isAfter(Instant.now())
                ? Answer.of(parts[2])
                : null;
    }

    /** ggml tells no driver's version, so this describes the places that an update changes. On macOS the driver is part of the system. */
    String drivers() {
        Stream<File> changed = Stream.concat(
                Stream.concat(
                                Stream.of(files.base()),
                                files.backends().values().stream().flatMap(List::stream))
                        .map(Path::toFile),
                Stream.of(
                                "/usr/share/vulkan/icd.d",
                                "/etc/vulkan/icd.d",
                                "/usr/bin/nvidia-smi",
                                "/usr/lib/wsl/lib",
                                "/opt/rocm",
                                environment.getOrDefault("SystemRoot", "") + "/System32/DriverStore/FileRepository")
                        .map(File::new));
        File[] nodes = Objects.requireNonNullElse(
                new File("/dev/dri").listFiles((_, name) -> name.startsWith("render")), new File[0]);
        return Stream.of(
                        Stream.of(System.getProperty("os.version")),
                        changed.map(file -> file + " " + file.length() + " " + file.lastModified()),
                        Stream.of(nodes).map(node -> node + " " + node.canWrite()),
                        environment.entrySet().stream()
                                .filter(each ->
                                        each.getKey().matches("(GGML|VK|CUDA|HIP|HSA|ROCR|MESA)_.*|LD_LIBRARY_PATH"))
                                .map(Object::toString))
                .flatMap(Stream::sorted)
                .collect(Collectors.joining("\n"));
    }

    private String run(List<String> question) {
        List<String> command = new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "--enable-native-access=ALL-UNNAMED",
                "-XX:+UseSerialGC",
                "-XX:+SuppressFatalErrorMessage",
                "-XX:-CreateCoredumpOnCrash",
                "-Dstdout.encoding=UTF-8"));
        ModuleLayer.boot()
                .findModule("jdk.incubator.vector")
                .ifPresent(module -> command.add("--add-modules=" + module.getName()));
        String classPath = Stream.of("java.class.path", "jdk.module.path")
                .map(name -> System.getProperty(name, ""))
                .filter(path -> !path.isEmpty())
                .flatMap(path -> Stream.of(path.split(File.pathSeparator, -1)))
                .map(entry -> new File(entry).getAbsolutePath())
                .collect(Collectors.joining(File.pathSeparator));
        command.addAll(List.of("-cp", classPath, TrialMain.class.getName()));
        command.addAll(question);
        var builder = new ProcessBuilder(command).redirectErrorStream(true);
        if (!new File("").getAbsoluteFile().isDirectory()) { // No JVM starts in a deleted folder.
            builder.directory(new File(System.getProperty("java.home")));
        }
        builder.environment().putAll(environment);
        // Naming the installation in GgmlFiles.VARIABLE would let the child load what was passed over here.
        builder.environment().put(GgmlFiles.VARIABLE, environment.getOrDefault(GgmlFiles.VARIABLE, ""));
        builder.environment().put(TrialMain.BASE, files.base().toString());
        builder.environment()
                .keySet()
                .removeAll(List.of("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS")); // They may start agents.
        try {
            return outputOf(builder.start());
        } catch (IOException failure) {
            return fault("its trial does not start: " + failure.getMessage());
        } catch (InterruptedException stopped) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("the trial of a device was interrupted", stopped);
        }
    }

    private static String outputOf(Process child) throws InterruptedException {
        var lines = new LinkedBlockingQueue<Optional<String>>();
        Thread.ofPlatform().daemon().start(() -> {
            try {
                child.inputReader(StandardCharsets.UTF_8)
                        .lines()
                        .map(Optional::of)
                        .forEach(lines::add);
            } catch (UncheckedIOException killed) {
                LOG.log(System.Logger.Level.DEBUG, "a trial's output broke off", killed);
            }
            lines.add(Optional.empty());
        });
        var output = new StringBuilder();
        String lastWords = "";
        try {
            long deadline = System.nanoTime() + MOST_SILENCE.toNanos();
            long told = System.nanoTime();
            while (System.nanoTime() - deadline < 0) {
                if (System.nanoTime() - told > PROGRESS_INTERVAL.toNanos()) {
                    told = System.nanoTime();
                    LOG.log(System.Logger.Level.INFO, GgmlProvider.STILL_TRYING);
                }
                if (!(lines.poll(1, TimeUnit.SECONDS) instanceof Optional<String> next)) {
                    continue;
                }
                if (next.isEmpty()) {
                    return output + fault("it crashed in its trial with exit code " + child.waitFor() + lastWords);
                }
                String line = next.get();
                if (line.equals(TrialMain.DONE)) {
                    return output.toString();
                } else if (line.startsWith(ROW) || line.startsWith(FAULT)) {
                    output.append(line).append('\n');
                } else if (line.equals(TrialMain.ALIVE)) {
                    deadline = System.nanoTime() + MOST_SILENCE.toNanos();
                } else if (!line.isBlank() && !line.contains("incubator")) {
                    lastWords = " (" + Bounds.abridge(line, 200) + ")";
                }
            }
            return output + fault("it hung in its trial for " + MOST_SILENCE.toMinutes() + " minutes");
        } finally {
            child.destroyForcibly();
        }
    }
}
