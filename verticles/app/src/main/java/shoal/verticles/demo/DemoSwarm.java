package shoal.verticles.demo;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.config.ShippedProfile;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;
import shoal.verticles.environment.Lifetime;
import tools.jackson.databind.JsonNode;

/** The processes of one demo, each with its shipped profile. Safe for several threads. */
final class DemoSwarm {
    static final long START_SECONDS = 180;
    private static final long END_MILLIS = 5000;
    private static final String CLUSTER = "demo";

    private final Demo.Tools tools;
    private final Screen screen;
    private final DemoFolder folder;
    private final List<Child> children = new CopyOnWriteArrayList<>();
    private final Set<Child> killed = ConcurrentHashMap.newKeySet();
    private final Map<Child, CompletableFuture<JsonNode>> ready = new ConcurrentHashMap<>();
    private final CompletableFuture<Void> firstDeath = new CompletableFuture<>();
    private volatile boolean ending;

    /** A demo's course; it returns the exit code. */
    interface Play {
        int run(DemoSwarm swarm, Screen screen) throws IOException, InterruptedException;
    }

    interface Work<T> {
        T run() throws IOException;
    }

    private DemoSwarm(Demo.Tools tools, Screen screen, DemoFolder folder) {
        this.tools = tools;
        this.screen = screen;
        this.folder = folder;
    }

    /** Ends all processes afterwards, or at a signal, unless they are {@link #keep kept}. */
    static int run(Environment environment, Demo.Tools tools, boolean json, Play play)
            throws IOException, InterruptedException {
        var out = new PrintStream(
                new FileOutputStream(json ? FileDescriptor.err : FileDescriptor.out), true, StandardCharsets.UTF_8);
        boolean terminal =
                environment.isInteractive() && environment.variables().get(Variable.NO_COLOR.name()) == null;
        var screen = new Screen(out, terminal, TerminalSize.now(environment));
        var swarm = new DemoSwarm(tools, screen, DemoFolder.create(temporary(environment)));
        Lifetime.Hook atExit = environment.lifetime().atExit("demo", swarm::end);
        try {
            return play.run(swarm, screen);
        } finally {
            swarm.end();
            if (!atExit.cancel()) {
                // A user who stopped the demo needs no report of the failures that follow.
                Thread.sleep(Long.MAX_VALUE);
            }
        }
    }

    static Path temporary(Environment environment) {
        return environment.temporaryDirectory();
    }

    Path folder() {
        return folder.path();
    }

    List<Child> children() {
        return children;
    }

    /** @param heard gets the process's events but for "ready" */
    Child start(String name, String role, BiConsumer<Child, JsonNode> heard, String... more) throws IOException {
        return start(tools.command(role.equals("node")), name, role, heard, more);
    }

    /** Starts a node that is as fast as one that a user starts. */
    Child startTimed(String name, String... more) throws IOException {
        return start(tools.timedCommand(), name, "node", (_, _) -> {}, more);
    }

    /** Holds off the end during work that makes files in the folder, which would otherwise stay behind. */
    synchronized <T> T unlessEnding(Work<T> work) throws IOException {
        if (ending) {
            throw new IllegalStateException("the demo was told to end");
        }
        return work.run();
    }

    private synchronized Child start(
            List<String> program, String name, String role, BiConsumer<Child, JsonNode> heard, String... more)
            throws IOException {
        Path home = unlessEnding(() -> Files.createDirectories(folder.path().resolve(name)));
        var command = new ArrayList<>(program);
        command.add(role);
        command.addAll(List.of(
                "--config",
                ShippedProfile.write(role, home).toString(),
                "--set", // An installed Shoal would take the user's own store.
                "store.directory=" + home.resolve("store").toAbsolutePath(),
                "--events",
                "--exit-with-stdin",
                "--port",
                "0",
                "--cluster",
                CLUSTER));
        command.addAll(List.of(more));
        Child child = Child.start(name, command, home, home.resolve("log"), (from, event) -> {
            if (event.path("event").asString().equals("ready")) {
                isUp(from, event);
            } else {
                heard.accept(from, event);
            }
        });
        children.add(child);
        child.process().onExit().thenAccept(_ -> {
            if (!ending && !killed.contains(child)) {
                fail(new IllegalStateException(
                        name + " ended with exit code " + child.process().exitValue() + ": " + child.lastWords()));
            }
        });
        return child;
    }

    private void isUp(Child child, JsonNode event) {
        screen.line(String.format(
                Locale.ROOT,
                "       %-12s is up: pid %d, QUIC at %s",
                child.name(),
                child.pid(),
                event.path("quic").asString()));
        ready(child).complete(event);
    }

    private CompletableFuture<JsonNode> ready(Child child) {
        return ready.computeIfAbsent(child, _ -> new CompletableFuture<>());
    }

    /** The "ready" event of a process that is up. */
    JsonNode facts(Child child) {
        return ready(child).join();
    }

    JsonNode awaitReady(Child child) throws InterruptedException {
        return await(ready(child), START_SECONDS, child.name() + " did not start", child);
    }

    static Endpoint endpoint(JsonNode readyEvent) {
        return Endpoint.parse(readyEvent.path("quic").asString());
    }

    /** Ends every wait with this failure. */
    void fail(Throwable failure) {
        firstDeath.completeExceptionally(failure);
    }

    /** As {@code kill -9}. */
    void kill(Child child) {
        killed.add(child);
        child.process().destroyForcibly();
    }

    <T> T await(CompletableFuture<T> future, long seconds, String otherwise, @Nullable Child waitedFor)
            throws InterruptedException {
        try {
            CompletableFuture.anyOf(future, firstDeath).get(seconds, TimeUnit.SECONDS);
            return future.join();
        } catch (TimeoutException late) {
            throw new IllegalStateException(
                    otherwise + " within " + seconds + " s"
                            + (waitedFor == null ? "." : "; its last words: " + waitedFor.lastWords()),
                    late);
        } catch (ExecutionException failure) {
            if (failure.getCause() instanceof RuntimeException cause) {
                throw cause;
            }
            throw new IllegalStateException(otherwise + ": " + failure.getCause(), failure);
        }
    }

    static <T> CompletableFuture<T> inBackground(Work<T> work) {
        var done = new CompletableFuture<T>();
        Thread.ofPlatform().daemon().start(() -> {
            try {
                done.complete(work.run());
            } catch (IOException | RuntimeException | Error failure) {
                done.completeExceptionally(failure);
            }
        });
        return done;
    }

    private synchronized void end() {
        if (ending) {
            return;
        }
        ending = true;
        children.forEach(Child::askToEnd);
        long until = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(END_MILLIS);
        for (Child child : children) {
            try {
                child.awaitEnd(Math.max(1, TimeUnit.NANOSECONDS.toMillis(until - System.nanoTime())));
            } catch (InterruptedException interrupted) {
                child.process().destroyForcibly();
            }
        }
        folder.delete();
    }

    /** Lets the processes run on after this one. */
    void keep() throws IOException {
        ending = true;
        var staying = children.stream().filter(Child::isAlive).toList();
        folder.keep(staying.stream().map(child -> child.process().toHandle()).toList());
        for (Child child : staying) {
            child.detach();
        }
    }

    /** Copies a model out of the jar. */
    Path bundled(String name) throws IOException {
        Path file = folder.path().resolve(name);
        try (InputStream in = Demo.class.getResourceAsStream("/models/" + name)) {
            if (in == null) {
                throw new IOException(
                        "the bundled model is missing from the jar. Build it again, or pass --model FILE.");
            }
            Files.copy(in, file, StandardCopyOption.REPLACE_EXISTING);
        }
        return file;
    }
}
