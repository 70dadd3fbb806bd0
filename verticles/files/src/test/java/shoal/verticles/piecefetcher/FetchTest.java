package shoal.verticles.piecefetcher;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.vertx.core.Context;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.swarm.Download;
import shoal.codec.swarm.RateLimit;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.client.Blocking;
import shoal.verticles.store.ShardStore;
import shoal.verticles.store.StoredFile;
import shoal.verticles.web.Tokens;
import shoal.verticles.web.WebClient;

@Timeout(60)
class FetchTest {
    @TempDir
    Path directory;

    @Test
    void aFetchThatEndsBeforeItsWorkerBeginsLeavesNoHold() throws IOException {
        var tree = new MerkleTree(Pieces.of(100));
        tree.add(ByteBuffer.allocate(100), BlockHasher.plain());
        Metainfo file = Metainfo.of("m.gguf", tree.finish());
        var settings = new Fetch.Settings(
                60,
                List.of(),
                List::of,
                List.of(),
                new WebClient(Map.of(), Tokens.NONE),
                Download.Settings.DEFAULT,
                new RateLimit(RateLimit.orUnlimited(0), Pieces.BLOCK_SIZE));
        Vertx vertx = Vertx.vertx(new VertxOptions().setWorkerPoolSize(1));
        try (ShardStore store = ShardStore.open(directory, BlockHasher.plain())) {
            StoredFile partial = store.begin(file);
            var wish = new Local.FetchFile(file.piecesRoot(), file.name(), List.of());
            Context context = vertx.getOrCreateContext();
            var ended = new CountDownLatch(1);
            Promise<Integer> settled = Promise.promise();
            context.runOnContext(_ -> {
                context.executeBlocking(() -> ended.await(1, TimeUnit.MINUTES), false);
                var fetch = new Fetch(vertx, null, store, CommandBus.install(vertx), wish, settings, (_, _) -> null);
                fetch.start(partial, List.of());
                fetch.fail("another part goes first");
                ended.countDown();
                // The one worker has taken the hold after the first of these, and has done what follows from that after
                // the second.
                context.executeBlocking(() -> 0, false)
                        .compose(_ -> context.executeBlocking(() -> 0, false))
                        .onComplete(settled);
            });
            Blocking.await(settled.future());
            try (Stream<Path> holds = Files.list(directory.resolve("uses"))) {
                assertEquals(List.of(), holds.toList());
            }
        } finally {
            Blocking.await(vertx.close());
        }
    }
}
