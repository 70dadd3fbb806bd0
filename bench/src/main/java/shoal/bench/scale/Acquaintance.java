package shoal.bench.scale;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import shoal.bench.report.Report;

/** Times how soon real processes that know one bootstrap address all have each other in their routing tables. */
final class Acquaintance implements AutoCloseable {
    private static final long LIMIT_MINUTES = 5;
    private static final int WARM_ROUNDS = 3;

    /** Stands in for a pause of a real swarm, in which announcements and the compiler come to rest. */
    private static final Duration SETTLING = Duration.ofSeconds(2);

    private final List<Process> processes = new ArrayList<>();
    private final Report report;
    private final int count;

    private Acquaintance(Report report, int count) {
        this.report = report;
        this.count = count;
    }

    static void measure(Report report, int count) throws IOException, InterruptedException {
        try (var all = new Acquaintance(report, count)) {
            all.run();
        }
        report.note(
                "The processes run the QUIC endpoint and the DHT alone, on loopback, and share this machine's cores.");
    }

    private void run() throws IOException, InterruptedException {
        for (int i = 0; i < count; i++) {
            processes.add(start());
        }
        join("all at once, in new JVMs", listen(processes), processes);
        for (int round = 1; round <= WARM_ROUNDS; round++) {
            nextRound();
            join("all at once, round " + (round + 1) + " in these JVMs", listen(processes), processes);
        }
        processes.removeLast().destroyForcibly().waitFor();
        nextRound();
        String bootstrap = listen(processes);
        name(bootstrap, processes);
        Thread.sleep(SETTLING.multipliedBy(2));
        processes.add(start());
        read(processes.getLast());
        join("the last comes later, in a new JVM", bootstrap, List.of(processes.getLast()));
    }

    private Process start() throws IOException {
        Process process = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "--enable-native-access=ALL-UNNAMED",
                        "--sun-misc-unsafe-memory-access=allow",
                        "-XX:+UseSerialGC",
                        "-XX:TieredStopAtLevel=1",
                        "-Xmx128m",
                        "-cp",
                        System.getProperty("java.class.path"),
                        LeanNode.class.getName(),
                        String.valueOf(count - 1))
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        CompletableFuture.delayedExecutor(LIMIT_MINUTES, TimeUnit.MINUTES).execute(process::destroyForcibly);
        return process;
    }

    private void nextRound() throws IOException, InterruptedException {
        Thread.sleep(SETTLING);
        for (Process process : processes) {
            write(process, "again");
        }
    }

    /** Waits until all listen, and returns the first one's address. */
    private static String listen(List<Process> starting) throws IOException {
        var addresses = new ArrayList<String>();
        for (Process process : starting) {
            addresses.add(read(process));
        }
        return addresses.getFirst();
    }

    private void name(String bootstrap, List<Process> joining) throws IOException {
        for (Process process : joining) {
            write(process, process == processes.getFirst() ? LeanNode.FIRST : bootstrap);
        }
    }

    private void join(String what, String bootstrap, List<Process> joining) throws IOException {
        double busyBefore = processorSeconds();
        long began = System.nanoTime();
        name(bootstrap, joining);
        for (Process process : processes) {
            read(process);
        }
        double seconds = (System.nanoTime() - began) / 1e9;
        report.row(
                        "network",
                        count + " processes, " + what,
                        "s until all know all",
                        seconds,
                        "processor s",
                        processorSeconds() - busyBefore)
                .ratio("1 s over the time, " + what, 1 / seconds, 1);
    }

    private double processorSeconds() {
        return processes.stream()
                        .mapToLong(process -> process.info()
                                .totalCpuDuration()
                                .orElse(Duration.ZERO)
                                .toMillis())
                        .sum()
                / 1e3;
    }

    private static String read(Process process) throws IOException {
        String line = process.inputReader(StandardCharsets.UTF_8).readLine();
        if (line == null) {
            throw new IOException("a process ended, or did not meet all others in " + LIMIT_MINUTES
                    + " minutes. Try fewer --processes.");
        }
        return line;
    }

    private static void write(Process process, String line) throws IOException {
        process.getOutputStream().write((line + "\n").getBytes(StandardCharsets.UTF_8));
        process.getOutputStream().flush();
    }

    @Override
    public void close() {
        processes.forEach(Process::destroyForcibly);
    }
}
