package shoal.verticles.piecefetcher;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.vertx.core.Context;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.core.swarm.Bitfield;
import shoal.core.swarm.Download;
import shoal.core.swarm.PeerKey;
import shoal.core.swarm.RateLimit;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.peer.TorrentPeer;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;
import shoal.verticles.web.BearerTokens;
import shoal.verticles.web.HttpDownloadClient;

@Timeout(60)
class FileDownloadTest {
    @TempDir
    Path directory;

    private static Metainfo file() {
        var tree = new MerkleTree(Pieces.of(100));
        tree.add(ByteBuffer.allocate(100), BlockHasher.plain());
        return Metainfo.of("m.gguf", tree.finish());
    }

    /** Its methods with this name do so, and all others nothing. */
    private static <T> T doing(Class<T> type, String name, Consumer<Object[]> deed) {
        return type.cast(
                Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (_, method, arguments) -> {
                    if (method.getName().equals(name)) {
                        deed.accept(arguments);
                    }
                    return null;
                }));
    }

    @Test
    void aRequestThatThrowsEndsItsTransfer() throws IOException {
        Vertx vertx = Vertx.vertx();
        try (ModelFileStore store = ModelFileStore.open(directory, BlockHasher.plain())) {
            Promise<Object> cause = Promise.promise();
            vertx.runOnContext(_ -> {
                var transfer = new PieceTransfer(
                        vertx,
                        store,
                        CommandBus.install(vertx),
                        file(),
                        Download.Settings.DEFAULT,
                        new RateLimit(RateLimit.orUnlimited(0), Pieces.BLOCK_SIZE),
                        doing(PieceTransfer.Listener.class, "failed", arguments -> cause.tryComplete(arguments[0])));
                TorrentPeer faulty = doing(TorrentPeer.class, "request", _ -> {
                    throw new IllegalStateException("a fault of this test");
                });
                transfer.join(new DownloadSource(faulty, new PeerKey(1)), Bitfield.all(1));
                transfer.want(Bitfield.all(1), Bitfield.none(1), Bitfield.none(1), true);
            });
            assertEquals(
                    "this program failed with java.lang.IllegalStateException: a fault of this test",
                    BlockingWait.await(cause.future().timeout(30, TimeUnit.SECONDS)));
        } finally {
            BlockingWait.await(vertx.close());
        }
    }

    @Test
    void aFetchThatEndsBeforeItsWorkerBeginsLeavesNoHold() throws IOException {
        Metainfo file = file();
        var settings = new FileDownload.Settings(
                60,
                List.of(),
                List::of,
                List.of(),
                new HttpDownloadClient(Map.of(), BearerTokens.NONE),
                Download.Settings.DEFAULT,
                new RateLimit(RateLimit.orUnlimited(0), Pieces.BLOCK_SIZE));
        Vertx vertx = Vertx.vertx(new VertxOptions().setWorkerPoolSize(1));
        try (ModelFileStore store = ModelFileStore.open(directory, BlockHasher.plain())) {
            StoredFile partial = store.begin(file);
            var wish = new TransferMessage.FetchFile(
                    file.piecesRoot(), file.name(), List.of(), new TransferMessage.Part.Whole(), 0, null);
            Context context = vertx.getOrCreateContext();
            var ended = new CountDownLatch(1);
            Promise<Integer> settled = Promise.promise();
            context.runOnContext(_ -> {
                context.executeBlocking(() -> ended.await(1, TimeUnit.MINUTES), false);
                var fetch = new FileDownload(
                        vertx, null, store, CommandBus.install(vertx), wish, settings, (_, _) -> null, () -> {});
                fetch.start(partial, List.of());
                fetch.fail("another part goes first");
                // The one worker has taken the hold after the first of these, and has done what follows from that after
                // the second.
                context.executeBlocking(() -> 0, false)
                        .compose(_ -> context.executeBlocking(() -> 0, false))
                        .onComplete(settled);
                ended.countDown(); // Last, since a handler that is added to a finished task runs out of turn.
            });
            BlockingWait.await(settled.future());
            try (Stream<Path> holds = Files.list(directory.resolve("uses"))) {
                assertEquals(List.of(), holds.toList());
            }
        } finally {
            BlockingWait.await(vertx.close());
        }
    }
}
