package shoal.verticles.bus;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.eventbus.DeliveryOptions;
import io.vertx.core.eventbus.EventBus;
import io.vertx.core.eventbus.Message;
import java.time.Duration;
import shoal.codec.base.NodeId;

/**
 * Carries envelopes between a running process and a clustered event bus that it has joined later. Vert.x is clustered from its start or
 * never, so that bus has a Vert.x of its own.
 */
public final class BusBridge {
    private static final String SENDER = "shoal.bridge";
    private final Vertx own;
    private final EventBus clustered;
    private final NodeId self;

    private BusBridge(Vertx own, EventBus clustered, NodeId self) {
        this.own = own;
        this.clustered = clustered;
        this.self = self;
    }

    /** Completes when the cluster's members reach this process. */
    public static Future<?> open(Vertx own, CommandBus bus, ClusteredEventBus cluster, NodeId self) {
        EventBus clustered = cluster.vertx().eventBus();
        Future<Void> requests =
                new CommandBus(cluster.vertx()).answer(self, envelope -> bus.requestHere(self, envelope));
        Future<Void> broadcasts = clustered
                .<String>consumer(BusAddresses.BROADCAST, message -> {
                    if (!self.toHex().equals(message.headers().get(SENDER))) {
                        bus.publishHere(message.body());
                    }
                })
                .completion();
        bus.bridgeBy(new BusBridge(own, clustered, self));
        return Future.all(requests, broadcasts);
    }

    boolean carries(NodeId to) {
        return !to.equals(self);
    }

    Future<String> request(NodeId to, String envelope, Duration timeout) {
        var options = new DeliveryOptions().setSendTimeout(timeout.toMillis());
        Context caller = own.getOrCreateContext();
        Promise<String> reply = Promise.promise();
        clustered
                .<String>request(BusAddresses.node(to), envelope, options)
                .map(Message::body)
                .onComplete(result -> caller.runOnContext(_ -> reply.handle(result)));
        return reply.future();
    }

    void broadcast(String envelope) {
        clustered.publish(BusAddresses.BROADCAST, envelope, new DeliveryOptions().addHeader(SENDER, self.toHex()));
    }
}
