package shoal.verticles.pieces;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.ProviderRecord;
import shoal.codec.wire.Role;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.dht.DhtVerticle;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.piecefetcher.PieceFetcherVerticle;
import shoal.verticles.pieceserver.PieceServerVerticle;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.store.ModelFileStore;

/** What one process has: its own Vert.x, endpoint, store, piece server and piece fetcher, on loopback. */
final class Peer implements AutoCloseable {
    final Vertx vertx = Vertx.vertx();
    final CommandBus bus = CommandBus.install(vertx);
    final Path root;
    final ModelFileStore store;
    final QuicEndpoint endpoint;
    final PieceServerVerticle server;
    final Profile profile;
    final BlockingQueue<Object> news = new LinkedBlockingQueue<>();
    private final List<Contact> hints = new CopyOnWriteArrayList<>();
    private boolean closed;

    /** @param settings as {@code --set} takes them */
    Peer(Path root, Role role, List<Endpoint> origins, String... settings) {
        this(root, "127.0.0.1", role, origins, settings);
    }

    /** @param host to listen on: datagrams beyond loopback are as small as a network wants them */
    Peer(Path root, String host, Role role, List<Endpoint> origins, String... settings) {
        this(root, host, role, origins, UnaryOperator.identity(), settings);
    }

    /** @param network gives the network as the fetcher sees it */
    Peer(
            Path root,
            String host,
            Role role,
            List<Endpoint> origins,
            UnaryOperator<PeerNetwork> network,
            String... settings) {
        this.root = root;
        var reader = new ProfileReader();
        reader.set("store.directory=" + root);
        for (String setting : settings) {
            reader.set(setting);
        }
        profile = reader.read();
        try {
            store = ModelFileStore.open(root, BlockHasher.plain());
            store.quota().limit(profile.store().quotaBytes());
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }

        endpoint = await(QuicEndpoint.open(
                vertx,
                Identity.create(),
                new QuicEndpoint.Settings(
                        new Endpoint(host, 0), List.of(), role, "test", null, "test", Protocol.CURRENT)));
        bus.listen(BusAddresses.MILESTONE, news::add);
        bus.listen(BusAddresses.PIECES_VERIFIED, news::add);
        bus.listen(BusAddresses.FILE_STORED, news::add);
        bus.listen(BusAddresses.FETCH_PROGRESS, news::add);
        server = new PieceServerVerticle(endpoint, store, bus, profile);
        await(vertx.deployVerticle(server));
        await(vertx.deployVerticle(new PieceFetcherVerticle(
                Environment.ofProcess(), network.apply(endpoint), store, bus, profile, origins)));
    }

    void joinDht(Role role, List<Endpoint> bootstrap) {
        await(vertx.deployVerticle(new DhtVerticle(endpoint, bus, bootstrap, "test", role, InstantSource.system())));
    }

    Contact contact() {
        return endpoint.contact();
    }

    Future<TransferMessage.FileFetched> fetch(Hash256 hash, String name, Contact... hints) {
        return bus.ask(
                BusAddresses.FETCH,
                new TransferMessage.FetchFile(hash, name, List.of(hints), new TransferMessage.Part.Whole(), 0, null));
    }

    /** From now on the DHT, as this peer sees it, names one more provider for whatever is asked. */
    void hint(Contact contact) {
        if (hints.isEmpty()) {
            bus.answerLocally(BusAddresses.FIND_PROVIDERS, this::providers);
        }
        hints.add(contact);
    }

    private Future<DhtMessage.ProvidersFound> providers(DhtMessage.FindProviders asked) {
        return Future.succeededFuture(new DhtMessage.ProvidersFound(hints.stream()
                .map(hint -> endpoint.identity().sign(new ProviderRecord(asked.key(), hint, new byte[0], 1, 2)))
                .toList()));
    }

    /** Waits for news of a kind, and takes all that came before it. */
    <T> T awaitNews(Class<T> kind, Predicate<T> right) {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
        try {
            while (true) {
                Object next = news.poll(end - System.nanoTime(), TimeUnit.NANOSECONDS);
                assertTrue(next != null, "no " + kind.getSimpleName() + " came in 20 s");
                if (kind.isInstance(next) && right.test(kind.cast(next))) {
                    return kind.cast(next);
                }
            }
        } catch (InterruptedException interrupted) {
            throw new IllegalStateException(interrupted);
        }
    }

    /** Waits until so many pieces have come that nobody waited for before. */
    void awaitPieces(int count) {
        for (int come = 0; come < count; ) {
            come += awaitNews(TransferMessage.PiecesVerified.class, _ -> true).pieceCount();
        }
    }

    static <T> T await(Future<T> future) {
        return future.toCompletionStage()
                .toCompletableFuture()
                .orTimeout(30, TimeUnit.SECONDS)
                .join();
    }

    static void write(Path file, byte[] bytes) {
        try {
            Files.createDirectories(file.getParent());
            Files.write(file, bytes);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    @Override
    public void close() {
        if (closed) {
            return;
        }
        closed = true;
        await(endpoint.close().otherwiseEmpty());
        await(vertx.close());
        try {
            store.close();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
