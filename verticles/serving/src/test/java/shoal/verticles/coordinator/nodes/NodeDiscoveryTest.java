package shoal.verticles.coordinator.nodes;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.codec.command.Envelope;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.command.Result;
import shoal.codec.pipeline.Liveness;
import shoal.codec.wire.Availability;
import shoal.codec.wire.Role;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.coordinator.model.RequiredNodeFeatures;
import shoal.verticles.identity.Identity;
import shoal.verticles.quic.QuicEndpoint;

/** Which nodes take work, by the capabilities that they tell over the bus. */
@Timeout(60)
final class NodeDiscoveryTest implements HeartbeatMonitor.Listener, NodeDiscovery.Listener {
    private final Vertx vertx = Vertx.vertx();
    private final CommandBus bus = CommandBus.install(vertx);

    @AfterEach
    void close() {
        vertx.close().await();
    }

    @ParameterizedTest
    @CsvSource({"bert, true, false, embedding models", "qwen35, false, false, qwen35 models", "llama, false, true, IQ1"
    })
    void aNodeThatPredatesAModelIsLeftOutAndNamed(String family, boolean embeds, boolean newerTypes, String lacked) {
        QuicEndpoint own = endpoint(Role.COORDINATOR);
        NodeId older = olderNode();
        Promise<String> waiting = Promise.promise();
        vertx.runOnContext(_ -> {
            var watch = new HeartbeatMonitor(vertx, own, () -> Epoch.FIRST, Liveness.Bounds.CLOSE, this);
            var members = new NodeDiscovery(
                    vertx, bus, new NodeCommandClient(bus, own.nodeId()), new ProfileReader().read(), watch, this);
            members.ask(older, "is up")
                    .map(_ -> {
                        assertTrue(members.isWorking(older));
                        members.require(new RequiredNodeFeatures(family, embeds, newerTypes));
                        assertFalse(members.isWorking(older));
                        return members.unfit(Objects.requireNonNull(members.get(older)));
                    })
                    .onComplete(waiting);
        });
        String reason = waiting.future().await();
        assertTrue(reason.contains(older.toShortHex() + " is too old for " + lacked), reason);
    }

    private NodeId olderNode() {
        Contact node = endpoint(Role.NODE).contact();
        var capabilities = new Result.Capabilities(
                null, null, node.id(), "node", "test", List.of(), List.of(), 1, 1, "scalar", 0, node, List.of(),
                List.of());
        bus.answer(
                        node.id(),
                        _ -> Future.succeededFuture(
                                EnvelopeCodec.write(new Envelope.Success("GET_CAPABILITIES", "1", capabilities))))
                .await();
        return node.id();
    }

    private QuicEndpoint endpoint(Role role) {
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0), List.of(), role, "test", null, "test", QuicEndpoint.PROTOCOL);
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
    public void joined(NodeId node) {}

    @Override
    public void described(NodeId node) {}
}
