package shoal.testkit.lab;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.atomic.AtomicInteger;

/** Machines as Linux network namespaces, which have no way to the real network. They need root. */
public final class Namespaces implements AutoCloseable {
    private static final Duration PATIENCE = Duration.ofSeconds(90);
    private static final AtomicInteger COUNT = new AtomicInteger();

    private final String prefix = "shoal-" + ProcessHandle.current().pid() + "-" + COUNT.incrementAndGet() + "-";
    private final List<String> machines = new ArrayList<>();
    private final List<Run> runs = new CopyOnWriteArrayList<>();

    public Namespaces(String... names) throws IOException, InterruptedException {
        for (String name : names) {
            add(name);
        }
    }

    public static boolean canBeMade() throws InterruptedException {
        return succeeds("unshare --net ip link set lo up");
    }

    void add(String name) throws IOException, InterruptedException {
        if (!succeeds("ip netns add " + prefix + name)) {
            throw new IOException("network namespaces need Linux, root and iproute2");
        }
        machines.add(name);
        run(name, "ip link set lo up");
    }

    public static boolean succeeds(String script) throws InterruptedException {
        try {
            return new ProcessBuilder("sh", "-c", script)
                            .redirectErrorStream(true)
                            .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                            .start()
                            .waitFor()
                    == 0;
        } catch (IOException noShell) {
            return false;
        }
    }

    /** Joins two machines by a cable. Each end is named after the machine at the other end; an empty address sets none. */
    public void cable(String a, String addressOfA, String b, String addressOfB)
            throws IOException, InterruptedException {
        run(a, "ip link add name " + b + " type veth peer name " + a + " netns " + prefix + b);
        raise(a, b, addressOfA);
        raise(b, a, addressOfB);
    }

    private void raise(String machine, String link, String address) throws IOException, InterruptedException {
        run(
                machine,
                (address.isEmpty() ? "" : "ip addr add " + address + " brd + dev " + link + "; ") + "ip link set dev "
                        + link + " up");
    }

    /** Runs a shell script to its end, and returns what it printed. */
    public String run(String machine, String script) throws IOException, InterruptedException {
        return start(machine, List.of("sh", "-ec", script)).awaitSuccess().out();
    }

    public Run start(String machine, List<String> command) throws IOException {
        var run = new Run(
                machine,
                new ProcessBuilder(on(machine, command))
                        .redirectErrorStream(true)
                        .start(),
                Path.of(""),
                PATIENCE);
        runs.add(run);
        return run;
    }

    /** Starts a class of the tests. */
    public Run java(String machine, Class<?> main, String... arguments) throws IOException {
        var command = new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC",
                "-cp",
                System.getProperty("java.class.path"),
                main.getName()));
        command.addAll(List.of(arguments));
        return start(machine, command);
    }

    /** The words that run a command on a machine. */
    public List<String> on(String machine, List<String> command) {
        var all = new ArrayList<>(List.of("ip", "netns", "exec", prefix + machine));
        all.addAll(command);
        return all;
    }

    /** Makes threads whose sockets lie on a machine. */
    public ThreadFactory threads(String machine) {
        return task -> Thread.ofPlatform().daemon().name("on " + machine).unstarted(() -> {
            Libc.enter(prefix + machine);
            task.run();
        });
    }

    /** Runs a task on one such thread, and waits for it. */
    public static <T> T call(ThreadFactory threads, Callable<T> task) throws IOException, InterruptedException {
        var result = new FutureTask<>(task);
        Thread thread = threads.newThread(result);
        thread.start();
        try {
            thread.join();
            result.cancel(false); // A thread that cannot enter its namespace has not run the task.
            return result.get();
        } catch (ExecutionException failed) {
            throw failed.getCause() instanceof IOException cause ? cause : new IOException(failed.getCause());
        } finally {
            result.cancel(true);
        }
    }

    /** Kills every process of a machine, also those that have left their parents, and waits until they are gone. */
    public void cutPower(String machine) throws InterruptedException {
        succeeds("while all=$(ip netns pids " + prefix + machine + ") && [ -n \"$all\" ]; do kill -9 $all; done");
    }

    @Override
    public void close() throws InterruptedException {
        runs.forEach(Run::close);
        for (String machine : machines) {
            cutPower(machine);
            succeeds("ip netns del " + prefix + machine);
        }
    }
}
