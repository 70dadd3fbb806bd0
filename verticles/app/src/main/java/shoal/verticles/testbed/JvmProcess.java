package shoal.verticles.testbed;

import java.io.Console;
import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.cpu.Throttle;
import shoal.testkit.lab.Run;
import shoal.verticles.cli.Main;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.config.Home;
import shoal.verticles.environment.Environment;
import shoal.verticles.environment.Lifetime;
import shoal.verticles.environment.LogSettings;
import shoal.verticles.environment.Streams;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.service.OwnProgram;

/** One of Shoal's commands on threads of this JVM, with an environment of its own. To a test it looks like a process. */
final class JvmProcess extends Process implements Lifetime {
    private static final int TERMINATED = 143;
    private static final int KILLED = 137;

    final ThreadGroup threads;
    final String computer;
    private final JvmRunner runner;
    private final MemoryPipe input = new MemoryPipe();
    private final MemoryPipe output = new MemoryPipe();
    private final MemoryPipe errors = new MemoryPipe();
    private final OutputStream outSink;
    private final Map<Runnable, String> hooks = new ConcurrentHashMap<>();
    private final List<Runnable> atKill = new CopyOnWriteArrayList<>();
    private final Map<String, Runnable> signals = new ConcurrentHashMap<>();
    private final AtomicBoolean isEnding = new AtomicBoolean();
    private final CompletableFuture<Integer> exitCode = new CompletableFuture<>();

    private final Environment environment;
    private final Thread main;
    private final CountDownLatch ended = new CountDownLatch(1);

    JvmProcess(JvmRunner runner, String computer, ProcessBuilder command) throws IOException {
        this.runner = runner;
        this.computer = computer;
        Path folder = command.directory().toPath();
        Map<String, String> variables = Map.copyOf(command.environment());
        List<String> words = List.copyOf(command.command());
        outSink = command.redirectOutput().file() instanceof File file ? new FileOutputStream(file, true) : output.sink;
        environment = new Environment(
                variables,
                folder,
                folder,
                new LocalSecret(Home.of(variables), folder),
                new Pipes(outSink, command.redirectErrorStream() ? outSink : errors.sink),
                this,
                new LogSettings(),
                new Throttle.Limit(),
                socket -> runner.links.attach(computer, socket));
        threads = new ThreadGroup(computer + " " + words.getFirst());
        main = Thread.ofPlatform().group(threads).daemon().name("main").unstarted(() -> run(words));
        main.start();
    }

    private void run(List<String> words) {
        int code = 1;
        try {
            code = Main.run(environment, words.toArray(String[]::new));
        } finally {
            exit(code);
        }
    }

    @Override
    public Hook atExit(String name, Runnable task) {
        hooks.put(task, name);
        return () -> {
            hooks.remove(task);
            return !isEnding.get();
        };
    }

    @Override
    public void atKill(Runnable task) {
        atKill.add(task);
    }

    @Override
    public boolean onSignal(String name, Runnable action) {
        signals.put(name, action);
        return true;
    }

    @Override
    public Process spawn(ProcessBuilder command) throws IOException {
        List<String> words = command.command();
        return runner.shoal(
                computer,
                command.command(words.subList(OwnProgram.command(environment).size(), words.size())));
    }

    /** All commands here have one process id. The one that is meant is this computer's machine, which alone has work to do at a kill. */
    @Override
    public void terminate(ProcessHandle other) {
        for (JvmProcess each : runner.aliveOn(computer)) {
            if (each != this && !each.atKill.isEmpty()) {
                each.destroy();
                each.awaitEnd();
            }
        }
    }

    void awaitEnd() {
        exitCode.copy().orTimeout(Run.PATIENCE.toSeconds(), TimeUnit.SECONDS).join();
    }

    @Override
    public Stream<ProcessHandle> descendants() {
        return Stream.empty();
    }

    @Override
    public CompletableFuture<Process> onExit() {
        return exitCode.thenApply(_ -> this);
    }

    /** The inherited method polls ten times a second. */
    @Override
    public boolean waitFor(long time, TimeUnit unit) throws InterruptedException {
        return ended.await(time, unit);
    }

    @Override
    public void exit(int code) {
        end(
                code,
                () -> CompletableFuture.allOf(Map.copyOf(hooks).entrySet().stream()
                                .map(hook ->
                                        CompletableFuture.runAsync(hook.getKey(), task -> start(hook.getValue(), task)))
                                .toArray(CompletableFuture[]::new))
                        .join());
    }

    @Override
    public void halt(int code) {
        environment.log().silence();
        end(code, () -> atKill.forEach(Runnable::run));
    }

    private void end(int code, Runnable lastWork) {
        if (isEnding.compareAndSet(false, true)) {
            start("exit", () -> {
                try {
                    try (outSink;
                            input.sink;
                            output.sink;
                            errors.sink) {
                        lastWork.run();
                    }
                    // A process says nothing after its exit, also not in its log file.
                    var nowhere = new PrintStream(OutputStream.nullOutputStream());
                    environment.streams().redirect(nowhere, nowhere);
                    main.interrupt();
                    main.join();
                    exitCode.complete(code);
                } catch (IOException | InterruptedException | RuntimeException failure) {
                    exitCode.completeExceptionally(failure);
                } finally {
                    ended.countDown();
                }
            });
        }
    }

    private void start(String name, Runnable task) {
        Thread.ofPlatform().group(threads).daemon().name(name).start(() -> {
            ConsoleLog.adopt(environment);
            task.run();
        });
    }

    @Override
    public void destroy() {
        start("SIGTERM", signals.getOrDefault("TERM", () -> exit(TERMINATED)));
    }

    @Override
    public Process destroyForcibly() {
        halt(KILLED);
        return this;
    }

    @Override
    public int waitFor() throws InterruptedException {
        ended.await();
        return exitCode.join();
    }

    @Override
    public int exitValue() {
        if (!exitCode.isDone()) {
            throw new IllegalThreadStateException("it still runs");
        }
        return exitCode.join();
    }

    @Override
    public OutputStream getOutputStream() {
        return input.sink;
    }

    @Override
    public InputStream getInputStream() {
        return output;
    }

    @Override
    public InputStream getErrorStream() {
        return errors;
    }

    private final class Pipes implements Streams {
        private volatile PrintStream out;
        private volatile PrintStream err;

        Pipes(OutputStream output, OutputStream errors) {
            out = Terminal.escaping(output, StandardCharsets.UTF_8);
            err = Terminal.escaping(errors, StandardCharsets.UTF_8);
        }

        @Override
        public InputStream in() {
            return input;
        }

        @Override
        public PrintStream out() {
            return out;
        }

        @Override
        public PrintStream err() {
            return err;
        }

        @Override
        public void redirect(PrintStream newOut, PrintStream newErr) {
            out = newOut;
            err = newErr;
        }

        @Override
        public @Nullable Console console() {
            return null;
        }

        @Override
        public boolean isDevice(Kind stream) {
            return false;
        }
    }
}
