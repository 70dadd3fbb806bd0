package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import shoal.bridge.gpu.GgmlProvider;
import shoal.verticles.cli.common.StatusLine;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.config.Home;
import shoal.verticles.service.LogReader;
import shoal.verticles.service.MachineLog;
import shoal.verticles.service.OwnProgram;
import shoal.verticles.service.UserService;
import shoal.verticles.swarm.Orders;

/** Runs a machine whose store is prepared without a terminal, and shows how its start goes. */
final class Background {
    static final String UNATTENDED = "--unattended";

    private static final Duration POLL = Duration.ofMillis(100);
    private static final Duration START_TIMEOUT = Duration.ofMinutes(3);

    private final MachineStore machine;
    private final LogReader log;

    Background(MachineStore machine) throws IOException {
        this.machine = machine;
        log = new LogReader(machine.path());
        log.next();
    }

    /** @param options of {@code up} or {@code join} that the store does not remember */
    List<String> command(List<String> options) throws IOException {
        var words = new ArrayList<>(OwnProgram.command());
        words.addAll(List.of(
                machine.command(),
                UNATTENDED,
                "--store",
                machine.path().toRealPath().toString()));
        words.addAll(options);
        return words;
    }

    /** Starts the machine's service if it has one and there are no options, and else a process. Returns whether it runs. */
    boolean start(List<String> options) throws IOException, InterruptedException {
        System.out.println("It runs in the background: shoal logs shows what it says, shoal down ends it.");
        if (options.isEmpty()
                && Home.ofUser().directory() != null
                && UserService.ofSystem().isInstalledFor(machine.path())) {
            UserService.ofSystem().start();
            return awaitStart(() -> true);
        }
        Process process = new ProcessBuilder(command(options))
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(
                        MachineLog.file(machine.path()).toFile()))
                .start();
        process.getOutputStream().close();
        return awaitStart(process::isAlive);
    }

    /** Repeats the machine's lines until it has started. Returns false if the last of them says why it has not. */
    boolean awaitStart(BooleanSupplier mayRun) throws IOException, InterruptedException {
        var started = new CountDownLatch(1);
        Thread asking = Thread.ofPlatform().daemon().name("start").start(() -> ask(started));
        var out = new StatusLine();
        out.show("starting");
        try {
            for (long until = System.nanoTime() + START_TIMEOUT.toNanos(); System.nanoTime() - until < 0; ) {
                boolean runs = mayRun.getAsBoolean();
                boolean isUp = started.await(POLL.toMillis(), TimeUnit.MILLISECONDS);
                for (String line :
                        log.next().stream().map(MachineLog::withoutTime).toList()) {
                    if (line.startsWith("shoal: ")) {
                        out.show("");
                        System.err.println(line);
                        return false;
                    }
                    out.println(line);
                    if (line.endsWith(GgmlProvider.STILL_TRYING)) { // A trial has a time limit of its own.
                        until = System.nanoTime() + START_TIMEOUT.toNanos();
                    }
                }
                if (isUp) {
                    return true;
                }
                if (!runs) {
                    throw new IOException("it has ended while it started. Start it without --background to see why.");
                }
            }
            throw new IOException(
                    "it has not started within " + START_TIMEOUT.toMinutes() + " minutes. See: shoal logs");
        } finally {
            asking.interrupt();
            out.show("");
        }
    }

    private void ask(CountDownLatch started) {
        try {
            while (!answers()) {
                Thread.sleep(POLL);
            }
            started.countDown();
        } catch (InterruptedException given) {
            Thread.currentThread().interrupt();
        }
    }

    private boolean answers() {
        try {
            machine.give(Orders.order("started"));
            return true;
        } catch (IOException notYet) {
            return false;
        }
    }
}
