package shoal.verticles.cli.files;

import io.vertx.core.Deployable;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.LoggerFactory;
import shoal.bridge.hash.BlockHashers;
import shoal.bridge.library.LibraryLoading;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.cli.common.Version;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.quic.NativeQuic;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.store.ModelFileStore;

/**
 * The parts that a transfer command needs outside any cluster: an endpoint with its own key, a store and a local bus.
 */
public final class CommandPeer implements AutoCloseable {
    /** Tasks rotate among all workers, so with few of them their stacks stay in the caches. */
    private static final int WORKERS = Math.max(4, 2 * Runtime.getRuntime().availableProcessors());

    /**
     * The temporary directories. No store is opened in them during shutdown, because it would recreate deleted files.
     */
    private static final Set<Path> PASSING = ConcurrentHashMap.newKeySet();

    /** A key that was generated ahead, and that no peer has taken yet. */
    private static final AtomicReference<@Nullable CompletableFuture<Identity>> BEGUN = new AtomicReference<>();

    final Vertx vertx;
    final CommandBus bus;
    final ModelFileStore store;
    final QuicEndpoint endpoint;
    final Profile profile;

    private CommandPeer(Vertx vertx, ModelFileStore store, QuicEndpoint endpoint, CommandBus bus, Profile profile) {
        this.vertx = vertx;
        this.store = store;
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
    }

    /**
     * Opens the peer, and blocks meanwhile.
     *
     * @param bind where to listen; null for a client only
     * @param secretFile the secret of the cluster, or null if it has none
     * @param settings the profile, apart from the store's directory
     */
    static CommandPeer open(
            Environment environment,
            Path storeDirectory,
            @Nullable Endpoint bind,
            @Nullable Path secretFile,
            ProfileReader settings)
            throws IOException {
        return open(environment, storeDirectory, bind, secretFile, settings, newIdentity());
    }

    /** The same. @param settings {@code key=value} of the profile */
    static CommandPeer open(
            Environment environment,
            Path storeDirectory,
            @Nullable Endpoint bind,
            @Nullable Path secretFile,
            List<String> settings)
            throws IOException {
        var reader = environment.profileReader();
        settings.forEach(reader::set);
        return open(environment, storeDirectory, bind, secretFile, reader);
    }

    /** Opens a client that peers know by a lasting key. */
    static CommandPeer open(Environment environment, Path storeDirectory, @Nullable Path secretFile, Identity identity)
            throws IOException {
        return open(
                environment,
                storeDirectory,
                null,
                secretFile,
                environment.profileReader(),
                CompletableFuture.completedFuture(identity));
    }

    /** Makes a temporary directory that is deleted when the process ends, also by a signal. */
    static Path passingDirectory(Environment environment, String prefix) throws IOException {
        return passingDirectory(environment.temporaryDirectory(), prefix);
    }

    /** Makes a temporary directory below a parent. */
    public static Path passingDirectory(Path parent, String prefix) throws IOException {
        return LibraryLoading.toItsEnd(() -> {
            Path directory = Files.createTempDirectory(parent, prefix);
            PASSING.add(directory);
            LibraryLoading.atTheEnd(() -> delete(directory));
            return directory;
        });
    }

    public static void delete(Path directory) {
        if (!Files.exists(directory)) {
            return;
        }
        try (Stream<Path> all = Files.walk(directory)) {
            for (Path path : all.sorted(Comparator.reverseOrder()).toList()) {
                Files.deleteIfExists(path);
            }
        } catch (IOException leftBehind) {
            LoggerFactory.getLogger(CommandPeer.class)
                    .warn("{} could not be deleted: {}", directory, leftBehind.getMessage());
        }
    }

    /**
     * Starts the slowest parts of a cold start in the background: generating a key, loading the transport's native
     * library, and choosing a hasher.
     */
    public static void beginBeforehand() {
        BEGUN.set(CompletableFuture.supplyAsync(Identity::create, CommandPeer::beside));
        beside(() -> {
            NativeQuic.whyUnavailable(); // The failure is reported when an endpoint is opened.
            BlockHashers.best();
        });
    }

    private static CompletableFuture<Identity> newIdentity() {
        CompletableFuture<Identity> begun = BEGUN.getAndSet(null); // Two peers must not share a key.
        return begun != null ? begun : CompletableFuture.supplyAsync(Identity::create, CommandPeer::beside);
    }

    private static void beside(Runnable task) {
        Thread.ofPlatform().daemon().name("beforehand").start(task);
    }

    private static CommandPeer open(
            Environment environment,
            Path storeDirectory,
            @Nullable Endpoint bind,
            @Nullable Path secretFile,
            ProfileReader settings,
            CompletableFuture<Identity> identity)
            throws IOException {
        var hasher = CompletableFuture.supplyAsync(BlockHashers::best, CommandPeer::beside);
        ClusterSecret secret = secretFile == null ? null : ClusterSecret.read(secretFile);
        Profile profile =
                settings.storeDirectory(storeDirectory.toAbsolutePath()).read();
        if (profile.torrent().isPublic()) { // Torrent clients are taken at the profile's address.
            profile = settings.option("--listen-addr", "quic.host", bind == null ? "0.0.0.0" : bind.host())
                    .read();
        }
        var options = new VertxOptions().setPreferNativeTransport(true).setWorkerPoolSize(WORKERS);
        Vertx vertx = LibraryLoading.toItsEnd(() -> Vertx.vertx(options));
        ModelFileStore store;
        try {
            BlockHasher blocks = hasher.join();
            LibraryLoading.Loading<ModelFileStore, IOException> opening =
                    () -> ModelFileStore.open(storeDirectory, blocks);
            store = PASSING.contains(storeDirectory) ? LibraryLoading.toItsEnd(opening) : opening.load();
        } catch (IOException | RuntimeException failure) {
            vertx.close();
            throw failure;
        }
        try {
            CommandBus bus = CommandBus.install(vertx);
            var said = new QuicEndpoint.Settings(
                    bind,
                    List.of(),
                    bind == null ? Role.CLIENT : Role.NODE,
                    "",
                    secret,
                    "shoal " + Version.number(),
                    Protocol.CURRENT,
                    null,
                    environment.localSecret());
            QuicEndpoint endpoint = BlockingWait.await(QuicEndpoint.open(vertx, identity.join(), said));
            return new CommandPeer(vertx, store, endpoint, bus, profile);
        } catch (RuntimeException failure) {
            vertx.close();
            store.close();
            throw failure;
        }
    }

    /**
     * Deploys a verticle on the transport's event loop. Handling a frame costs less than waking another thread, and a
     * transfer has no other work for that loop.
     */
    Future<String> deploy(Deployable verticle) {
        return vertx.deployVerticle(endpoint.beside(verticle));
    }

    /** Ends what {@link #deploy} has given this id. */
    Future<Void> undeploy(String deployment) {
        return vertx.undeploy(deployment);
    }

    @Override
    public void close() throws IOException {
        try {
            BlockingWait.await(Future.join(
                            vertx.deploymentIDs().stream().map(vertx::undeploy).toList())
                    .otherwiseEmpty());
            BlockingWait.await(endpoint.close().otherwiseEmpty());
            BlockingWait.await(vertx.close());
        } finally {
            store.close();
        }
    }
}
