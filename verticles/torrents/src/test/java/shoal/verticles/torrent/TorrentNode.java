package shoal.verticles.torrent;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.HubToken;
import shoal.verticles.identity.Identity;
import shoal.verticles.piecefetcher.PieceFetcherVerticle;
import shoal.verticles.pieceserver.PieceServerVerticle;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.web.HttpDownloadClient;

/** What one process has of files and torrents, on loopback and without the DHT. */
public final class TorrentNode implements AutoCloseable {
    /** A file that is not meant for the public. */
    public static final String UNNAMED = "pulled.bin";

    public final Vertx vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(2));
    public final CommandBus bus = CommandBus.install(vertx);
    public final ModelFileStore store;
    public final TorrentVerticle torrents;

    private final QuicEndpoint endpoint;

    /** @param seeded files to hand out @param origins Shoal peers to ask @param settings as {@code --set} takes them */
    public TorrentNode(Path root, List<Path> seeded, List<Endpoint> origins, String... settings) throws IOException {
        var reader = new ProfileReader()
                .storeDirectory(root)
                .set("torrent.dht=false")
                .set("torrent.utp=false");
        Stream.of(settings).forEach(reader::set);
        Profile profile = reader.read();
        store = ModelFileStore.open(root, BlockHasher.plain());
        endpoint = await(QuicEndpoint.open(
                vertx,
                Identity.create(),
                new QuicEndpoint.Settings(
                        new Endpoint("127.0.0.1", 0), List.of(), Role.NODE, "test", null, "test", Protocol.CURRENT)));
        await(vertx.deployVerticle(new PieceServerVerticle(endpoint, store, bus, profile, seeded)));
        await(vertx.deployVerticle(new PieceFetcherVerticle(
                endpoint,
                store,
                bus,
                profile,
                origins,
                new HttpDownloadClient(Map.of(), new HubToken(Map.of())),
                List::of)));
        torrents = new TorrentVerticle(Environment.ofProcess(), store, bus, profile, List.of())
                .publishingOnly(name -> !name.equals(UNNAMED));
        await(vertx.deployVerticle(torrents));
    }

    public Endpoint quicAddress() {
        return endpoint.bound();
    }

    public Endpoint torrentAddress() {
        return new Endpoint("127.0.0.1", torrents.port());
    }

    public List<Metainfo> open(TorrentLink link) {
        return await(bus.ask(BusAddresses.OPEN_TORRENT, new TransferMessage.OpenTorrent(link, null)));
    }

    public Future<TransferMessage.FileFetched> begin(Metainfo file) {
        return bus.ask(
                BusAddresses.FETCH,
                new TransferMessage.FetchFile(
                        file.piecesRoot(), file.name(), List.of(), new TransferMessage.Part.Whole(), 0, null));
    }

    /** Fetches the first file of a link. */
    public TransferMessage.FileFetched fetch(TorrentLink link) {
        return await(begin(open(link).getFirst()));
    }

    public static <T> T await(Future<T> future) {
        return future.toCompletionStage()
                .toCompletableFuture()
                .orTimeout(60, TimeUnit.SECONDS)
                .join();
    }

    @Override
    public void close() throws IOException {
        await(endpoint.close().otherwiseEmpty());
        await(vertx.close());
        store.close();
    }
}
