package shoal.verticles.power;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;

class AwakeVerticleTest {
    private final Vertx vertx = Vertx.vertx();

    @AfterEach
    void close() {
        vertx.close().await();
    }

    @Test
    void theLockIsHeldWhileTheMachineComputesOrFetches() throws Exception {
        CommandBus bus = CommandBus.install(vertx);
        var computes = new AtomicBoolean(true);
        var events = new LinkedBlockingQueue<String>();
        vertx.deployVerticle(new AwakeVerticle(bus, computes::get, () -> {
                    events.add("taken");
                    return () -> events.add("released");
                }))
                .await();
        assertEquals("taken", events.poll(20, TimeUnit.SECONDS));
        computes.set(false);
        assertEquals("released", events.poll(20, TimeUnit.SECONDS));

        bus.tell(BusAddresses.PIECES_VERIFIED, new TransferMessage.PiecesVerified(Hash256.ZERO, 0, 1));
        assertEquals("taken", events.poll(20, TimeUnit.SECONDS));
        assertEquals("released", events.poll(20, TimeUnit.SECONDS));
        assertTrue(events.isEmpty());
    }
}
