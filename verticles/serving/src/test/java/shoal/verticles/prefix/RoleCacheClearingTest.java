package shoal.verticles.prefix;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.vertx.core.Vertx;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.member.Charter;
import shoal.core.prefix.PrefixMessage;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.identity.Identity;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.quic.QuicEndpoint;

/** A node that exchanges no records stands for a role or an earlier version. */
@Timeout(120)
final class RoleCacheClearingTest {
    private final Vertx vertx = Vertx.vertx();

    @AfterEach
    void close() {
        vertx.close().await();
    }

    @Test
    void aPurgeThatWasNotAnsweredIsRepeated(@TempDir Path directory) throws Exception {
        QuicEndpoint desk = endpoint();
        QuicEndpoint node = endpoint();
        var orders = new LinkedBlockingQueue<PrefixMessage>();
        node.onStream(
                StreamKind.PREFIX,
                stream -> stream.onFrame(frame -> {
                    orders.add(PrefixMessage.of(frame));
                    stream.end();
                }));
        BlockingWait.await(desk.connect(node.advertised().getFirst()));
        var older = new RoleCacheClearing(
                desk,
                new SwarmStore(directory)
                        .found(new Charter("home", "shoal", false, List.of(), List.of(), List.of(), 0), "desk"));

        older.purge(List.of(Hash256.ZERO));
        assertEquals(new PrefixMessage.Purge(Hash256.ZERO), orders.take());
        PrefixMessage repeated = null;
        while (repeated == null) {
            older.purge(List.of());
            repeated = orders.poll(20, TimeUnit.MILLISECONDS);
        }
        assertEquals(new PrefixMessage.Purge(Hash256.ZERO), repeated);
    }

    private QuicEndpoint endpoint() {
        return BlockingWait.await(QuicEndpoint.open(
                vertx,
                Identity.create(),
                new QuicEndpoint.Settings(
                        new Endpoint("127.0.0.1", 0), List.of(), Role.NODE, "test", null, "test", Protocol.CURRENT)));
    }
}
