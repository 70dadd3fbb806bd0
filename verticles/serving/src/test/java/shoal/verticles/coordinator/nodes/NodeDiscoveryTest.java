package shoal.verticles.coordinator.nodes;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.codec.command.Envelope;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.command.Result;
import shoal.codec.wire.Availability;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.core.failover.Liveness;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.guard.HeartbeatVerticle;
import shoal.verticles.identity.Identity;
import shoal.verticles.quic.QuicEndpoint;

/** Which nodes take work, by the capabilities that they tell over the bus, and how often they are asked. */
@Timeout(60)
final class NodeDiscoveryTest implements HeartbeatMonitor.Listener, NodeDiscovery.Listener {
    private final Vertx vertx = Vertx.vertx();
    private final CommandBus bus = CommandBus.install(vertx);

    private final Context context = vertx.getOrCreateContext();
    private final Profile profile = new ProfileReader()
            .set("cluster.name=test")
            .set("quic.host=127.0.0.1")
            .read();
    private final BlockingQueue<NodeId> joined = new LinkedBlockingQueue<>();
    private final BlockingQueue<NodeId> described = new LinkedBlockingQueue<>();
    private @Nullable HeartbeatMonitor watch;
    private volatile Runnable onJoin = () -> {};

    /** A node whose heartbeats arrive, and whose replies the test can hold back. */
    private final class Node {
        final QuicEndpoint endpoint = endpoint(Role.NODE);
        final NodeId id = endpoint.nodeId();
        final AtomicInteger questions = new AtomicInteger();
        final BlockingQueue<Promise<String>> held = new LinkedBlockingQueue<>();
        final String heartbeats;
        volatile boolean isSlow;

        Node() {
            heartbeats = vertx.deployVerticle(new HeartbeatVerticle(endpoint, bus, profile, Role.NODE))
                    .await();
            bus.answer(id, _ -> {
                        questions.incrementAndGet();
                        return isSlow ? Future.future(held::add) : Future.succeededFuture(reply(1));
                    })
                    .await();
        }

        String reply(int cores) {
            var capabilities = new Result.Capabilities(
                    null,
                    null,
                    id,
                    "node",
                    "test",
                    List.of(),
                    List.of(),
                    cores,
                    cores,
                    "scalar",
                    0,
                    endpoint.contact(),
                    List.of(),
                    List.of(),
                    Result.KvCacheOffer.NONE,
                    "",
                    List.of(),
                    null,
                    false,
                    false,
                    Map.of());
            return EnvelopeCodec.write(new Envelope.Success("GET_CAPABILITIES", "1", capabilities));
        }
    }

    @AfterEach
    void close() {
        vertx.close().await();
    }

    @Test
    void aSlowNodeHasOneQuestionOpenAndItsLateReplyCounts() throws InterruptedException {
        var slow = new Node();
        var quick = new Node();
        NodeDiscovery members = meet(slow, quick);
        slow.isSlow = true;

        onLoop(() -> Future.all(Stream.generate(members::refresh).limit(100).toList()));
        Promise<String> question = slow.held.take();
        for (int round = 0; round < 20; round++) {
            onLoop(() -> members.update(slow.id));
        }
        onLoop(() -> members.update(quick.id));
        assertEquals(1 + 1, slow.questions.get());
        assertTrue(quick.questions.get() <= 1 + 2 + 1, () -> quick.questions + " questions");
        assertTrue(isWorking(members, slow));

        question.complete(slow.reply(8));
        while (!described.take().equals(slow.id)) {}
        assertEquals(
                8, onLoop(() -> Future.succeededFuture(members.get(slow.id))).cores());
    }

    @Test
    void aNodeWhoseHeartbeatsArriveOutlivesFailedQuestions() throws InterruptedException {
        var node = new Node();
        NodeDiscovery members = meet(node);
        node.isSlow = true;
        context.runOnContext(_ -> members.refresh());
        node.held.take().fail("no reply");
        onLoop(members::refresh);
        node.held.take().fail("no reply");
        assertTrue(isWorking(members, node));

        // Its heartbeats had stopped, and are back.
        context.runOnContext(_ -> {
            members.gone(node.id);
            members.ask(node.id, "is there again");
        });
        node.held.take().fail("no reply");
        node.held.take().complete(node.reply(1));
        assertEquals(node.id, joined.take());
        assertTrue(isWorking(members, node));
    }

    /** Meanwhile the model would count as stuck, and clients would be told that it needs this very node. */
    @Test
    void aNodeThatComesAgainIsAwaitedUntilTheCoordinatorHasHeardOfIt() throws InterruptedException {
        var node = new Node();
        NodeDiscovery members = meet(node);
        var awaited = new LinkedBlockingQueue<Boolean>();
        onJoin = () -> awaited.add(members.awaitsNode());
        context.runOnContext(_ -> {
            members.gone(node.id);
            members.ask(node.id, "repairs its file");
            awaited.add(members.awaitsNode());
        });
        assertEquals(List.of(true, true), List.of(awaited.take(), awaited.take()));
        onLoop(Future::succeededFuture); // The turn in which the coordinator hears of it.
        assertFalse(onLoop(() -> Future.succeededFuture(members.awaitsNode())));
    }

    @Test
    void aReportThatNobodyWaitsForIsToldAndAFailedQuestionIsRepeated() throws InterruptedException {
        var node = new Node();
        NodeDiscovery members = meet(node);
        var cores = new LinkedBlockingQueue<Integer>();
        context.runOnContext(_ -> members.onLateReport(
                id -> cores.add(Objects.requireNonNull(members.get(id)).cores())));
        node.isSlow = true;
        onLoop(members::refresh);
        node.held.take().complete(node.reply(2));
        assertEquals(2, cores.take());

        onLoop(members::refresh);
        node.held.take().fail("no reply");
        node.held.take().fail("no reply");
        node.held.take().complete(node.reply(3));
        assertEquals(3, cores.take());
    }

    @Test
    void aNodeThatRepliesWhileItIsLostAndThenDiesIsNotKept() throws InterruptedException {
        var node = new Node();
        vertx.undeploy(node.heartbeats).await();
        NodeDiscovery members = meet(node);
        onLoop(() -> {
            Objects.requireNonNull(watch).ended(node.id);
            members.gone(node.id);
            return Future.succeededFuture();
        });
        node.isSlow = true;
        context.runOnContext(_ -> members.ask(node.id, "said that it is up"));
        node.held.take().complete(node.reply(1));
        context.runOnContext(_ -> members.update(node.id));
        Promise<String> next = node.held.take(); // It is sent when the first reply has been dealt with.
        node.isSlow = false;
        next.complete(node.reply(1));
        onLoop(() -> {
            Objects.requireNonNull(watch).forget(node.id); // As after ten minutes.
            return Future.succeededFuture();
        });
        assertFalse(isWorking(members, node));

        onLoop(() -> members.ask(node.id, "said that it is up"));
        assertEquals(node.id, joined.take());
        assertTrue(isWorking(members, node));
    }

    private NodeDiscovery meet(Node... nodes) throws InterruptedException {
        QuicEndpoint own = endpoint(Role.COORDINATOR);
        NodeDiscovery members = onLoop(() -> Future.succeededFuture(new NodeDiscovery(
                vertx,
                bus,
                new NodeCommandClient(bus, own.nodeId()),
                profile,
                watch = new HeartbeatMonitor(vertx, own, () -> Epoch.FIRST, Liveness.Bounds.CLOSE, this),
                this,
                Duration.ofMillis(50))));
        for (Node node : nodes) {
            onLoop(() -> members.ask(node.id, "is up"));
            assertEquals(node.id, joined.take());
        }
        return members;
    }

    private boolean isWorking(NodeDiscovery members, Node node) {
        return onLoop(() -> Future.succeededFuture(members.isWorking(node.id)));
    }

    private <T> T onLoop(Supplier<Future<T>> step) {
        return Future.<T>future(done -> context.runOnContext(_ -> step.get().onComplete(done)))
                .await();
    }

    private QuicEndpoint endpoint(Role role) {
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0), List.of(), role, "test", null, "test", Protocol.CURRENT);
        return QuicEndpoint.open(vertx, Identity.create(), settings).await();
    }

    @Override
    public void lost(NodeId node, String why) {}

    @Override
    public void back(NodeId node) {}

    @Override
    public void availability(NodeId node, Availability availability) {}

    @Override
    public void heardOf(Epoch epoch) {}

    @Override
    public void joined(NodeId node) {
        onJoin.run();
        joined.add(node);
    }

    @Override
    public void described(NodeId node) {
        described.add(node);
    }
}
