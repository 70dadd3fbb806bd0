package shoal.verticles.bus;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.eventbus.ReplyException;
import io.vertx.junit5.VertxExtension;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import shoal.codec.base.Endpoint;
import shoal.codec.base.LayerRange;
import shoal.codec.command.Command;
import shoal.codec.command.Envelope;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.identity.Identity;
import shoal.verticles.quic.QuicEndpoint;

/** Two processes without a common bus. */
@ExtendWith(VertxExtension.class)
@Timeout(60)
final class QuicCommandTransportTest {
    private static final Duration BOUND = Duration.ofSeconds(30);

    private final Vertx other = Vertx.vertx();
    private volatile boolean listedOnTheBus;

    private record Side(QuicEndpoint peers, CommandBus bus) {
        String envelope(Command command, String from) {
            return EnvelopeCodec.write(new Envelope.Request("1", from, null, command));
        }
    }

    @AfterEach
    void close() {
        other.close().await();
    }

    private Side open(Vertx vertx, Role role, String cluster) {
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0), List.of(), role, cluster, null, "test", Protocol.CURRENT);
        var side =
                new Side(QuicEndpoint.open(vertx, Identity.create(), settings).await(), CommandBus.install(vertx));
        vertx.deployVerticle(new QuicCommandTransport(side.peers, side.bus, cluster, _ -> listedOnTheBus))
                .await();
        side.bus
                .answer(side.peers.nodeId(), text -> Future.succeededFuture(role.text() + " heard " + text))
                .await();
        return side;
    }

    private static String refusal(Side from, Side to) {
        from.peers.introduce(to.peers.contact());
        return assertThrows(
                        ReplyException.class,
                        () -> from.bus.request(to.peers.nodeId(), "{}", BOUND).await())
                .getMessage();
    }

    @Test
    void requestsAndBroadcastsTravelByQuic(Vertx vertx) throws InterruptedException {
        Side coordinator = open(vertx, Role.COORDINATOR, "a");
        Side node = open(other, Role.NODE, "a");
        var heard = new LinkedBlockingQueue<String>();
        coordinator.bus.onBroadcast(heard::add).await();
        String ready =
                node.envelope(new Command.NodeReady(), node.peers.nodeId().toHex());
        node.bus.broadcast(ready);
        node.peers.connected().await();

        coordinator.peers.introduce(node.peers.contact());
        String largest = "ä".repeat(30_000);
        assertEquals(
                "node heard " + largest,
                coordinator.bus.request(node.peers.nodeId(), largest, BOUND).await());
        assertEquals(ready, heard.take(), "a coordinator that connects later hears that the node is up");

        var loaded = new Command.ShardLoaded(1, new LayerRange(0, 1));
        String forged = node.envelope(loaded, coordinator.peers.nodeId().toHex());
        node.peers
                .connect(coordinator.peers.nodeId())
                .compose(peer -> peer.ask(StreamKind.COMMAND, new MembershipFrame.Envelope(forged), BOUND))
                .await();
        String own = node.envelope(loaded, node.peers.nodeId().toHex());
        node.bus.broadcast(own);
        assertEquals(own, heard.take(), "news in another's name are not published");
    }

    @Test
    void aMemberThatTheBusHasLostIsReachedByQuic(Vertx vertx) throws InterruptedException {
        listedOnTheBus = true;
        Side coordinator = open(vertx, Role.COORDINATOR, "a");
        Side node = open(other, Role.NODE, "a");
        var heard = new LinkedBlockingQueue<String>();
        coordinator.bus.onBroadcast(heard::add).await();
        assertTrue(refusal(coordinator, node).contains("No handlers"));

        // A coordinator looks for its nodes again and again.
        Promise<String> answer = Promise.promise();
        vertx.setPeriodic(
                200,
                _ -> coordinator.bus.request(node.peers.nodeId(), "{}", BOUND).onSuccess(answer::tryComplete));
        assertEquals("node heard {}", answer.future().await());
        String news = node.envelope(new Command.NodeReady(), node.peers.nodeId().toHex());
        node.bus.broadcast(news);
        assertEquals(news, heard.take());
    }

    @Test
    void aToolOfNoClusterGivesNoCommands(Vertx vertx) {
        String said = refusal(open(vertx, Role.CLIENT, ""), open(other, Role.NODE, "a"));
        assertTrue(said.contains("this cluster's members alone"), said);
    }
}
