package shoal.verticles.api.requests;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.text.Normalizer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.core.lifecycle.RequestStatus;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Reply;
import shoal.verticles.order.RequestList;

/** Lists and cancels the requests of this machine. One event loop. */
record RequestAdminHandler(
        Vertx vertx,
        CommandBus bus,
        LocalSwarmRecords book,
        InFlightRequests open,
        Supplier<Map<String, RequestStatus>> waits) {
    private static final Logger LOG = LoggerFactory.getLogger(RequestAdminHandler.class);

    /** A machine with a kept answer's copy may be off. It hears of the end when it returns. */
    private static final long COPY_MILLIS = 1000;

    /** @param ofSwarm whether the other machines are asked too */
    Future<RequestList> list(boolean ofSwarm) {
        return rows().map(rows -> {
            List<RequestList.Row> all = requests(ofSwarm).map(rows::describe).toList();
            return new RequestList(all, List.of(), all.size()).within(RequestList.MAX_LINES);
        });
    }

    /** @param ofSwarm as for {@link #list} */
    Future<Reply.Cancelled> cancel(MemberOrder.CancelRequests wish, boolean ofSwarm) {
        String by = ofSwarm ? "the swarm's owner" : "the user of " + book.name();
        var ends = new ArrayList<Future<?>>();
        return rows().map(rows -> requests(ofSwarm)
                        .filter(each -> matches(wish.id(), each.id)
                                && matches(wish.model(), rows.model(each))
                                && matches(wish.who(), rows.who(each)))
                        .toList())
                .compose(chosen -> open.cancel(
                        vertx, chosen, ApiException.cancelled(by + " has cancelled this request"), ends::add))
                .compose(_ -> Future.join(ends)
                        .timeout(COPY_MILLIS, TimeUnit.MILLISECONDS)
                        .otherwiseEmpty())
                .map(_ -> {
                    if (!ends.isEmpty()) {
                        LOG.info("{} has cancelled {}", by, InFlightRequest.counted(ends.size(), "request"));
                    }
                    return new Reply.Cancelled(ends.size());
                });
    }

    private static boolean matches(@Nullable String typed, String value) {
        return typed == null
                || Normalizer.normalize(typed, Normalizer.Form.NFKC)
                        .strip()
                        .equalsIgnoreCase(Normalizer.normalize(value, Normalizer.Form.NFKC));
    }

    /** The swarm's list must have each request once, and a member's only those of its own clients. */
    private Stream<InFlightRequest> requests(boolean ofSwarm) {
        return open.all().stream().filter(each -> ofSwarm ? !each.isHandedOn : each.origin == null);
    }

    private Future<RequestListBuilder> rows() {
        return bus.clusterState(false)
                .map(swarm ->
                        new RequestListBuilder(swarm, waits.get(), book.people().all()));
    }
}
