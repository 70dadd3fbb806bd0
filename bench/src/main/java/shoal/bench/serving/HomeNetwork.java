package shoal.bench.serving;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.ValueLayout;
import java.lang.invoke.MethodHandle;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;

/** Machines' network namespaces, each with a link of a limited rate to one switch. The switch has a namespace too, so no packet leaves. */
final class HomeNetwork implements AutoCloseable {
    private static final String NET = "10.78.0.";
    private static final int FIRST_HOST = 11;
    private static final int CLONE_NEWNET = 0x40000000;
    private static final AtomicInteger NETWORKS = new AtomicInteger();

    private final String label = "shoal-home-" + ProcessHandle.current().pid() + "-" + NETWORKS.incrementAndGet();
    private final String hub = label + "-switch";
    private final List<String> made = new ArrayList<>();
    private final int megabits;

    /** One machine's namespace, and its port at the switch. */
    record Space(String name, String address, String port) {
        /** Put before a command, this runs it here. */
        List<String> prefix() {
            return List.of("ip", "netns", "exec", name);
        }

        /** Runs a task on a thread whose sockets and processes lie here, and waits for it. */
        <T> T call(Callable<T> task) throws IOException, InterruptedException {
            var result = new FutureTask<>(() -> {
                enter("/run/netns/" + name);
                return task.call();
            });
            Thread.ofPlatform().daemon().name("in " + name).start(result);
            try {
                return result.get();
            } catch (ExecutionException failed) {
                throw failed.getCause() instanceof IOException cause ? cause : new IOException(failed.getCause());
            } finally {
                result.cancel(true);
            }
        }

        long receivedBytes() throws IOException, InterruptedException {
            return call(() -> Files.readAllLines(Path.of("/proc/thread-self/net/dev")).stream()
                    .map(line -> line.strip().split("[:\\s]+"))
                    .filter(fields -> fields[0].equals("eth0"))
                    .mapToLong(fields -> Long.parseLong(fields[1]))
                    .sum());
        }
    }

    /** @param megabits a second, of each link and each way */
    HomeNetwork(int megabits) {
        this.megabits = megabits;
    }

    /** Why no such network can be made here, with the remedy. */
    static Optional<String> whyNot() throws InterruptedException {
        try (var network = new HomeNetwork(100)) {
            network.add().receivedBytes();
            return Optional.empty();
        } catch (IOException refused) {
            return Optional.of(
                    "network namespaces with limited links cannot be made here. Run it as root, on Linux with"
                            + " iproute2 (" + refused.getMessage() + ").");
        }
    }

    synchronized Space add() throws IOException, InterruptedException {
        if (made.isEmpty()) {
            make(hub);
            run("ip -n %s link add br0 type bridge", hub);
            run("ip -n %s link set br0 up", hub);
        }
        int host = FIRST_HOST + made.size() - 1;
        String port = "port" + host;
        var space = new Space(label + "-" + host, NET + host, port);
        make(space.name());
        run("ip link add %s netns %s type veth peer name eth0 netns %s", port, hub, space.name());
        run("ip -n %s link set %s master br0 up", hub, port);
        run("ip -n %s link set eth0 up", space.name());
        run("ip -n %s addr add %s/24 brd + dev eth0", space.name(), space.address());
        // Multicast needs a route. The router is not there.
        run("ip -n %s route add default via %s1", space.name(), NET);
        limit(space, megabits + "mbit burst 256k latency 50ms"); // The queue stands for a home's router.
        return space;
    }

    private void make(String name) throws IOException, InterruptedException {
        run("ip netns add %s", name);
        made.add(name);
        run("ip -n %s link set lo up", name);
    }

    /** Lets one machine's link carry only so many bits a second from now on.  */
    void choke(Space space, long bits) throws IOException, InterruptedException {
        limit(space, bits + "bit burst 8k latency 200ms");
    }

    private void limit(Space space, String rate) throws IOException, InterruptedException {
        run("tc -n %s qdisc replace dev eth0 root tbf rate %s", space.name(), rate);
        run("tc -n %s qdisc replace dev %s root tbf rate %s", hub, space.port(), rate);
    }

    private static void run(String format, Object... words) throws IOException, InterruptedException {
        String command = String.format(Locale.ROOT, format, words);
        Process process =
                new ProcessBuilder(command.split(" ")).redirectErrorStream(true).start();
        String said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (process.waitFor() != 0) {
            throw new IOException(command + ": " + said.strip());
        }
    }

    /** Moves the calling thread, and no other, into a namespace. */
    private static void enter(String file) throws IOException {
        int result;
        try (Arena arena = Arena.ofConfined()) {
            int descriptor = (int)
                    libc("open", ValueLayout.ADDRESS, ValueLayout.JAVA_INT).invokeExact(arena.allocateFrom(file), 0);
            result = (int)
                    libc("setns", ValueLayout.JAVA_INT, ValueLayout.JAVA_INT).invokeExact(descriptor, CLONE_NEWNET);
            int _ = (int) libc("close", ValueLayout.JAVA_INT).invokeExact(descriptor);
        } catch (Throwable unlinked) {
            throw new IOException("setns cannot be called: " + unlinked, unlinked);
        }
        if (result != 0) {
            throw new IOException(file + " cannot be entered");
        }
    }

    @SuppressWarnings("restricted")
    private static MethodHandle libc(String name, MemoryLayout... arguments) {
        Linker linker = Linker.nativeLinker();
        return linker.downcallHandle(
                linker.defaultLookup().findOrThrow(name), FunctionDescriptor.of(ValueLayout.JAVA_INT, arguments));
    }

    @Override
    public synchronized void close() throws IOException {
        try {
            while (!made.isEmpty()) {
                run("ip netns delete %s", made.removeLast());
            }
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
