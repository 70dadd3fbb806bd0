package shoal.verticles.coordinator.groups;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Bounds;
import shoal.codec.base.Contact;
import shoal.codec.command.Result;
import shoal.codec.group.Distances;
import shoal.codec.group.GroupCodec;
import shoal.codec.group.GroupMessage;
import shoal.codec.wire.StreamKind;
import shoal.verticles.coordinator.nodes.Members;
import shoal.verticles.peer.Peers;

/** Has the nodes time the ways that groups would take. One event loop. */
final class Surveys {
    private static final Logger LOG = LoggerFactory.getLogger(Surveys.class);
    private static final Duration ANSWER = Duration.ofSeconds(5);

    private final Peers endpoint;
    private final Members members;
    private final Distances distances = new Distances();

    Surveys(Peers endpoint, Members members) {
        this.endpoint = endpoint;
        this.members = members;
    }

    Distances distances() {
        return distances;
    }

    /** Times those of the ways that are due. The future never fails. */
    Future<?> measure(Set<Distances.Way> ways) {
        distances.retain(members.ids());
        var asked = new ArrayList<Future<?>>();
        for (Distances.Way way : ways) {
            Result.Capabilities from = members.get(way.from());
            Result.Capabilities to = members.get(way.to());
            if (from != null && to != null && distances.isDue(way, System.nanoTime())) {
                asked.add(ask(from.contact(), to.contact())
                        .onSuccess(found -> distances.timed(way, found, System.nanoTime()))
                        .onFailure(failure -> failed(way, Bounds.printable(String.valueOf(failure.getMessage())))));
            }
        }
        return Future.join(asked).otherwiseEmpty();
    }

    private Future<GroupMessage.Distance> ask(Contact from, Contact to) {
        return endpoint.connect(from)
                .compose(peer -> peer.ask(StreamKind.GROUP, GroupCodec.write(new GroupMessage.Survey(to)), ANSWER))
                .timeout(ANSWER.toMillis(), TimeUnit.MILLISECONDS)
                .compose(frame -> GroupCodec.read(frame) instanceof GroupMessage.Distance found
                        ? Future.succeededFuture(found)
                        : Future.failedFuture("it answered another question"));
    }

    private void failed(Distances.Way way, String why) {
        int before = distances.unreachable().size();
        distances.failed(way, why, System.nanoTime());
        if (distances.unreachable().size() > before) {
            LOG.info(
                    "nodes {} and {} cannot compute together: {}",
                    way.from().toShortHex(),
                    way.to().toShortHex(),
                    why);
        }
    }
}
