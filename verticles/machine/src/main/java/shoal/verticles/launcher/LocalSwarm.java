package shoal.verticles.launcher;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Role;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;

/**
 * Runs several roles in this process, each apart and with its shipped profile, for benchmarks and tests. The rendezvous comes first, and
 * the others join it.
 */
public final class LocalSwarm implements AutoCloseable {

    private final Environment environment;
    private final Path directory;
    private final String software;
    private final List<Machine> running = new ArrayList<>();
    private final CompletableFuture<Boolean> failed = new CompletableFuture<>();
    private final Map<String, UnaryOperator<Kernels>> aroundKernels = new HashMap<>();

    private @Nullable Endpoint bootstrap;

    /** @param directory gets one store for each role */
    public LocalSwarm(Environment environment, Path directory, String software) {
        this.environment = environment;

        this.directory = directory;
        this.software = software;
    }

    /**
     * Starts a role and waits until it is up.
     *
     * @param name of its store
     * @param settings changes its profile
     */
    public Machine start(Role role, String name, Consumer<ProfileReader> settings)
            throws IOException, InterruptedException {

        var reader = environment
                .profileReader()
                .shipped(role.text())
                .set("cluster.drainSeconds=0"); // All roles end together, so no node is left to take work over.
        if (!isFree(reader.read().quic().port())) {
            reader.set("quic.port=0");
        }
        if (bootstrap != null) {
            reader.set("bootstrap=" + bootstrap);
        }
        settings.accept(reader);
        Path store = directory.resolve(name);
        Profile profile = reader.storeDirectory(store).read();
        var probes = new Machine.Probes(
                UnaryOperator.identity(), aroundKernels.getOrDefault(name, UnaryOperator.identity()));
        var machine = new Machine(environment, profile, new RoleMembership(role, null), software, probes);
        running.add(machine);
        machine.failure().thenAccept(why -> failed.completeExceptionally(new IOException(why)));
        try {
            machine.start();
        } catch (IOException | RuntimeException failure) {
            stop(machine);
            throw failure;
        }
        if (role == Role.RENDEZVOUS) {
            bootstrap = machine.running().peers().here();
        }
        return machine;
    }

    /** Lets a bench stand between the role that will be started under this name and its kernels. */
    public void aroundKernels(String name, UnaryOperator<Kernels> decorator) {
        aroundKernels.put(name, decorator);
    }

    /** The rendezvous' address, by which further nodes join. */
    public Endpoint bootstrap() {
        return Objects.requireNonNull(bootstrap);
    }

    /** Waits until a coordinator takes requests, and returns its model's name. */
    public String awaitServing(Machine coordinator) throws IOException, InterruptedException {
        return await(coordinator.served());
    }

    /** Ends one role, and waits for that. */
    public void stop(Machine machine) {
        running.remove(machine);
        machine.close();
    }

    private <T> T await(CompletableFuture<T> event) throws IOException, InterruptedException {
        try {
            CompletableFuture.anyOf(failed, event).get();
            return event.get();
        } catch (ExecutionException failure) {
            switch (failure.getCause()) {
                case IOException cause -> throw cause;
                case RuntimeException cause -> throw cause;
                case null, default -> throw new IllegalStateException(failure);
            }
        }
    }

    private static boolean isFree(int port) {
        try (var _ = new DatagramSocket(port, InetAddress.getLoopbackAddress())) {
            return true;
        } catch (IOException taken) {
            return false;
        }
    }

    @Override
    public void close() {
        closeTogether(running.reversed());
    }

    /** In turn, each would wait for the bus to hand its data to the others. */
    public static void closeTogether(Collection<Machine> machines) {
        try (var threads = Executors.newCachedThreadPool()) {
            machines.forEach(machine -> threads.execute(machine::close));
        }
    }
}
