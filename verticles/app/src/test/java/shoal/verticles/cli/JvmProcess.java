package shoal.verticles.cli;

import java.io.Console;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.channels.Channels;
import java.nio.channels.Pipe;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import shoal.bridge.cpu.Throttle;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.config.Home;
import shoal.verticles.environment.Environment;
import shoal.verticles.environment.Lifetime;
import shoal.verticles.environment.LogSettings;
import shoal.verticles.environment.Streams;
import shoal.verticles.identity.LocalSecret;

/** One of Shoal's commands on threads of this JVM, with an environment of its own. To a test it looks like a process. */
final class JvmProcess extends Process implements Lifetime {
    private static final int TERMINATED = 143;
    private static final int KILLED = 137;

    final ThreadGroup threads;
    private final Pipe output = Pipe.open();
    private final Pipe errors = Pipe.open();
    private final Map<Runnable, String> hooks = new ConcurrentHashMap<>();
    private final List<Runnable> atKill = new CopyOnWriteArrayList<>();
    private final Map<String, Runnable> signals = new ConcurrentHashMap<>();
    private final AtomicBoolean isEnding = new AtomicBoolean();
    private final CompletableFuture<Integer> exitCode = new CompletableFuture<>();
    private final @Nullable Process machine;
    private final Environment environment;
    private final Thread main;

    /** @param machine the one that runs in that folder already. All commands here have one process id, which cannot tell them apart. */
    JvmProcess(Path folder, Map<String, String> variables, List<String> words, @Nullable Process machine)
            throws IOException {
        this.machine = machine;
        environment = new Environment(
                variables,
                folder,
                folder,
                new LocalSecret(Home.of(variables), folder),
                new Pipes(),
                this,
                new LogSettings(),
                new Throttle.Limit());
        threads = new ThreadGroup(folder.getFileName() + " " + words.getFirst());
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
    public void terminate(ProcessHandle other) throws InterruptedException {
        machine.destroy();
        machine.waitFor();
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
                    try (var _ = output.sink();
                            var _ = errors.sink()) {
                        lastWork.run();
                    }
                    main.interrupt();
                    main.join();
                    exitCode.complete(code);
                } catch (IOException | InterruptedException | RuntimeException failure) {
                    exitCode.completeExceptionally(failure);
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
    public int waitFor() {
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
        return OutputStream.nullOutputStream();
    }

    @Override
    public InputStream getInputStream() {
        return Channels.newInputStream(output.source());
    }

    @Override
    public InputStream getErrorStream() {
        return Channels.newInputStream(errors.source());
    }

    private final class Pipes implements Streams {
        private volatile PrintStream out =
                Terminal.escaping(Channels.newOutputStream(output.sink()), StandardCharsets.UTF_8);
        private volatile PrintStream err =
                Terminal.escaping(Channels.newOutputStream(errors.sink()), StandardCharsets.UTF_8);

        @Override
        public InputStream in() {
            return InputStream.nullInputStream();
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
