package shoal.verticles.launcher;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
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
    private static final Duration END_BOUND = Duration.ofSeconds(10);

    private final Environment environment;
    private final Path directory;
    private final String software;
    private final LinkedHashMap<RoleProcess, Thread> running = new LinkedHashMap<>();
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
    public RoleProcess start(Role role, String name, Consumer<ProfileReader> settings)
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
        var process = new RoleProcess(environment, profile, role, software, false);

        process.aroundKernels(aroundKernels.getOrDefault(name, UnaryOperator.identity()));
        running.put(process, Thread.ofPlatform().name(name).start(() -> {
            try {
                process.run(false);
            } catch (IOException | InterruptedException | RuntimeException | LinkageError failure) {
                // One that never came up is the concern of whoever started it.
                if (!process.ready().completeExceptionally(failure)) {
                    failed.completeExceptionally(failure);
                }
            }
        }));
        try {
            await(process.ready());
        } catch (IOException | RuntimeException failure) {
            if (process.ready().isCompletedExceptionally()) {
                running.remove(process);
            }
            throw failure;
        }

        if (role == Role.RENDEZVOUS) {
            bootstrap = process.running().peers().here();
        }
        return process;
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
    public String awaitServing(RoleProcess coordinator) throws IOException, InterruptedException {
        return await(coordinator.served());
    }

    /** Ends one role, and waits for that. */
    public void stop(RoleProcess process) throws InterruptedException {
        process.end();
        Objects.requireNonNull(running.remove(process)).join(END_BOUND);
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
        running.reversed().keySet().forEach(RoleProcess::end);
        try {
            for (Thread thread : running.values()) {
                thread.join(END_BOUND);
            }
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
