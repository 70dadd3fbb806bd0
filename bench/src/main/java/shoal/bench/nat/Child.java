package shoal.bench.nat;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A process that is told lines and answers with lines. Its standard error is among them. For one thread at a time. */
final class Child implements AutoCloseable {
    private static final int REMEMBERED_LINES = 3;

    private final String name;
    private final Process process;
    private final BlockingQueue<Optional<String>> lines = new LinkedBlockingQueue<>();
    private final ArrayDeque<String> last = new ArrayDeque<>();

    Child(String name, List<String> command) throws IOException {
        this.name = name;
        process = new ProcessBuilder(command).redirectErrorStream(true).start();
        Thread.ofPlatform().daemon().name("lines of " + name).start(this::read);
    }

    private void read() {
        boolean traces = System.getenv("SHOAL_BENCH_TRACE") != null;
        try (BufferedReader reader = process.inputReader(StandardCharsets.UTF_8)) {
            for (String line = reader.readLine(); line != null; line = reader.readLine()) {
                if (traces) {
                    System.err.println(name + ": " + line);
                }
                lines.add(Optional.of(line));
            }
        } catch (IOException closed) {
            lines.add(Optional.of(closed.toString()));
        }
        lines.add(Optional.empty());
    }

    Child tell(String line) throws IOException {
        process.getOutputStream().write((line + "\n").getBytes(StandardCharsets.UTF_8));
        process.getOutputStream().flush();
        return this;
    }

    /** Passes over lines until one has the pattern. @throws IOException with the last lines if none does in time */
    Matcher await(String pattern, Duration bound) throws IOException, InterruptedException {
        long deadline = System.nanoTime() + bound.toNanos();
        Pattern wanted = Pattern.compile(pattern);
        while (true) {
            Optional<String> line = lines.poll(deadline - System.nanoTime(), TimeUnit.NANOSECONDS);
            if (line == null || line.isEmpty()) {
                throw new IOException(
                        name + (line == null ? " is silent for " + bound.toSeconds() + " s" : " has ended") + " after: "
                                + String.join(" | ", last));
            }
            Matcher found = wanted.matcher(line.get());
            if (found.find()) {
                return found;
            }
            last.add(line.get());
            if (last.size() > REMEMBERED_LINES) {
                last.remove();
            }
        }
    }

    /** Ends its input, and gives it time to clean up. */
    void finish(Duration bound) throws IOException, InterruptedException {
        process.getOutputStream().close();
        process.waitFor(bound.toMillis(), TimeUnit.MILLISECONDS);
    }

    @Override
    public void close() {
        process.descendants().forEach(ProcessHandle::destroyForcibly);
        process.destroyForcibly().onExit().join(); // the next one needs its ports
    }
}
