package shoal.testkit.lab;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A command that runs or has run, and all that it has printed. A wait that fails throws {@link UncheckedIOException} with the last lines. */
public final class Run implements AutoCloseable {
    /** How long any one event may take on a busy machine. */
    public static final Duration PATIENCE = Duration.ofSeconds(120);

    public final String name;
    public final Process process;

    /** Its working directory. */
    public final Path home;

    private final Duration patience;
    private final List<String> out = new ArrayList<>();
    private final List<String> err = new ArrayList<>();
    private final List<String> both = new ArrayList<>();
    private final List<JsonNode> events = new ArrayList<>();
    private int openStreams = 2;
    private int passedLines;

    public Run(String name, Process process, Path home, Duration patience) {
        this.name = name;
        this.process = process;
        this.home = home;
        this.patience = patience;
        read(process.getInputStream(), out);
        read(process.getErrorStream(), err);
    }

    private void read(InputStream stream, List<String> into) {
        Thread.ofPlatform().daemon().name("output of " + name).start(() -> {
            try (var lines = new BufferedReader(new InputStreamReader(stream, StandardCharsets.UTF_8))) {
                for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                    heard(line, into);
                }
            } catch (IOException closed) { // Its exit tells of its end.
            } finally {
                ended();
            }
        });
    }

    private synchronized void heard(String line, List<String> into) {
        into.add(line);
        both.add(line);
        if (line.startsWith("{\"event\"")) {
            try {
                events.add(JsonMapper.shared().readTree(line));
            } catch (JacksonException notAnEvent) {
                into.add("(no JSON) " + line);
            }
        }
        notifyAll();
    }

    private synchronized void ended() {
        openStreams--;
        notifyAll();
    }

    /** Waits for an event of a role, which has come or will come. */
    public JsonNode awaitEvent(String kind, Predicate<JsonNode> wanted) {
        return await("the event " + kind, () -> events(kind).filter(wanted).findFirst());
    }

    public JsonNode awaitEvent(String kind) {
        return awaitEvent(kind, _ -> true);
    }

    /** The last event of a kind so far, or null. */
    public synchronized @Nullable JsonNode last(String kind) {
        return events(kind).reduce((_, later) -> later).orElse(null);
    }

    private Stream<JsonNode> events(String kind) {
        return events.stream().filter(event -> event.path("event").asString().equals(kind));
    }

    /** Where a role listens, once it is ready. */
    public Endpoint awaitReady() {
        return Endpoint.parse(awaitEvent("ready").path("quic").asString());
    }

    /** Waits for the first line on standard error that has the text. */
    public String awaitLog(String text) {
        return awaitFirst(err, text);
    }

    /** Waits for the first line on standard output that has the text. */
    public String awaitLine(String text) {
        return awaitFirst(out, text);
    }

    private String awaitFirst(List<String> lines, String text) {
        return await(
                "the line '" + text + "'",
                () -> lines.stream().filter(line -> line.contains(text)).findFirst());
    }

    /** Waits for any line on standard output, or for the end. */
    public void awaitOutput() {
        await("a line", () -> Optional.of(out).filter(lines -> !lines.isEmpty() || openStreams == 0));
    }

    /** Passes over the lines of both streams until one has the pattern. The next call goes on behind that line. */
    public Matcher awaitMatch(String pattern) {
        Pattern wanted = Pattern.compile(pattern);
        return await("a line like " + pattern, () -> {
            while (passedLines < both.size()) {
                Matcher found = wanted.matcher(both.get(passedLines++));
                if (found.find()) {
                    return Optional.of(found);
                }
            }
            return Optional.empty();
        });
    }

    /** As {@link #awaitMatch}, for plain text. Returns the whole line. */
    public String awaitNext(String text) {
        return awaitMatch("^.*" + Pattern.quote(text) + ".*").group();
    }

    private synchronized <T> T await(String what, Supplier<Optional<T>> look) {
        long until = System.nanoTime() + patience.toNanos();
        while (true) {
            Optional<T> found = look.get();
            if (found.isPresent()) {
                return found.get();
            }
            long left = until - System.nanoTime();
            if (left <= 0 || openStreams == 0) {
                throw failure((openStreams == 0 ? "ended" : "ran on") + " without " + what);
            }
            try {
                TimeUnit.NANOSECONDS.timedWait(this, left);
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
                throw failure("was given up without " + what);
            }
        }
    }

    /** Returns the exit code. */
    public int awaitExit() {
        return awaitExit(1);
    }

    /** @param steps how many it takes that may each be long */
    public int awaitExit(int steps) {
        try {
            if (!process.waitFor(patience.multipliedBy(steps))) {
                throw failure("did not end");
            }
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw failure("was given up");
        }
        return await(
                "closing its output", () -> Optional.of(process.exitValue()).filter(_ -> openStreams == 0));
    }

    /** Waits for the exit code 0. */
    public Run awaitSuccess() {
        if (awaitExit() != 0) {
            throw failure("ended with " + process.exitValue());
        }
        return this;
    }

    /** The same without a deadline, for work that grows with the model or the link. */
    public Run awaitSuccessHoweverLong() {
        process.onExit().join();
        return awaitSuccess();
    }

    /** A bench prints only the first line. */
    private synchronized UncheckedIOException failure(String what) {
        String line = name + " " + what + ": " + (both.isEmpty() ? "it said nothing" : both.getLast());
        return new UncheckedIOException(line + "\n" + said(), new IOException(line));
    }

    /** Types a line. */
    public Run tell(String line) throws IOException {
        process.getOutputStream().write((line + "\n").getBytes(StandardCharsets.UTF_8));
        process.getOutputStream().flush();
        return this;
    }

    public Run closeInput() {
        try {
            process.getOutputStream().close();
        } catch (IOException alreadyClosed) { // It has ended.
        }
        return this;
    }

    /** Sends SIGTERM. {@link Process#destroy} would also close a real process's output, and its last lines would be lost. */
    public void terminate() {
        try {
            process.toHandle().destroy();
        } catch (UnsupportedOperationException inThisJvm) {
            process.destroy();
        }
    }

    /** @param signal such as STOP or CONT */
    public void signal(String signal) {
        try {
            new Run(
                            "kill",
                            new ProcessBuilder("kill", "-" + signal, String.valueOf(process.pid())).start(),
                            home,
                            patience)
                    .awaitSuccess();
        } catch (IOException noKill) {
            throw new UncheckedIOException(noKill);
        }
    }

    /** As kill -9. */
    public void kill() {
        process.destroyForcibly();
        awaitExit();
    }

    public List<ProcessHandle> descendants() {
        return process.descendants().toList();
    }

    public synchronized String out() {
        return String.join("\n", out);
    }

    public synchronized List<String> errors() {
        return List.copyOf(err);
    }

    /** Both streams, whole. */
    public synchronized String output() {
        return String.join("\n", both);
    }

    /** The ends of both streams, for a failure's message. */
    public synchronized String said() {
        return tail(err, 40) + "\n" + tail(out, 10);
    }

    private static String tail(List<String> lines, int count) {
        return String.join("\n", lines.subList(Math.max(0, lines.size() - count), lines.size()));
    }

    public JsonNode json() {
        try {
            return JsonMapper.shared().readTree(out());
        } catch (JacksonException malformed) {
            throw failure("printed no JSON");
        }
    }

    /** Kills it and all that it has started, and waits until their ports are free. */
    @Override
    public void close() {
        if (process.isAlive()) {
            List<ProcessHandle> children = descendants();
            process.destroyForcibly();
            children.forEach(ProcessHandle::destroyForcibly);
            process.onExit().orTimeout(PATIENCE.toSeconds(), TimeUnit.SECONDS).join();
            children.forEach(Run::awaitEnd);
        }
    }

    public static void awaitEnd(ProcessHandle process) {
        process.onExit().orTimeout(PATIENCE.toSeconds(), TimeUnit.SECONDS).join();
    }
}
