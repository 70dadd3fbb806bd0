package shoal.verticles.coordinator.nodes;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.verticles.driver.SingleFlight;

/**
 * Asks machines for their capabilities. Each has one question open at a time, so a slow machine gets fewer. A question outlasts its
 * askers' patience, since to give it up and ask again would only add to that machine's work. One event loop.
 */
public final class CapabilityClient {
    private static final Logger LOG = LoggerFactory.getLogger(CapabilityClient.class);

    private final NodeCommandClient commands;
    private final Duration timeout;
    private final Map<NodeId, SingleFlight<Result.Capabilities>> questions = new HashMap<>();

    /** @param timeout after which a question counts as lost, and the next one is sent */
    public CapabilityClient(NodeCommandClient commands, Duration timeout) {
        this.commands = commands;
        this.timeout = timeout;
    }

    /** Completes with the reply to a question that was sent after this call. */
    public Future<Result.Capabilities> ask(NodeId id) {
        return questions
                .computeIfAbsent(id, _ -> new SingleFlight<>(() -> send(id)))
                .ask()
                .andThen(_ -> questions.computeIfPresent(id, (_, flight) -> flight.isIdle() ? null : flight));
    }

    private Future<Result.Capabilities> send(NodeId id) {
        return commands.ask(id, new Command.GetCapabilities(), Result.Capabilities.class, timeout)
                .onFailure(failure -> LOG.debug("{}", failure.getMessage()));
    }

    /** Completes with whether a reply has come in time. The question stays open. */
    public static Future<Boolean> waitFor(Future<?> reply, Duration patience) {
        Vertx vertx = Vertx.currentContext().owner();
        Promise<Boolean> done = Promise.promise();
        long timer = vertx.setTimer(patience.toMillis(), _ -> done.tryComplete(false));
        reply.onComplete(result -> {
            vertx.cancelTimer(timer);
            done.tryComplete(result.succeeded());
        });
        return done.future();
    }
}
