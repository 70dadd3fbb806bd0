package shoal.verticles.membership;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.OtherVersionException;
import shoal.verticles.peer.PeerNetwork;

/** Clears KV caches on all machines of a swarm. One event loop. */
public record CacheClearing(PeerNetwork peers, CommandBus bus, LocalSwarmRecords book) {
    /** For a connection. The exchange has a longer limit of its own, since it waits until the files are deleted. */
    private static final Duration PATIENCE = Duration.ofSeconds(5);

    private static final Duration SWEEP_TIMEOUT = Duration.ofSeconds(30);

    private enum Outcome {
        CLEARED,
        PENDING,
        OTHER_VERSION,
        FAILED
    }

    /**
     * It clears twice, since a machine that has not yet heard of the first time may hand a cache to one that has.
     *
     * @param scope null for everybody's
     */
    public Future<Reply.Cleared> clear(@Nullable String scope) {
        String owner = scope == null ? CacheOwners.ALL : CacheOwners.ofScope(scope);
        if (!CacheClearingRecord.mayClear(book.right(), owner)) {
            return Future.failedFuture(
                    new CommandException(
                            ErrorCode.NOT_ALLOWED,
                            "this machine was not invited to compute, so it may not clear the swarm's caches. Run this on one that computes."));
        }
        var outcomes = new LinkedHashMap<Member, Outcome>();
        book.roster().members().stream()
                .filter(member -> member.right().includes(Right.COMPUTE))
                .forEach(member -> outcomes.put(member, Outcome.CLEARED));
        var failed = new ArrayList<Reply.Undeleted>();
        return round(owner, outcomes)
                .compose(_ -> round(owner, outcomes))
                .compose(_ -> confirm(outcomes, failed))
                .map(_ -> new Reply.Cleared(
                        names(outcomes, Outcome.CLEARED),
                        names(outcomes, Outcome.PENDING),
                        names(outcomes, Outcome.OTHER_VERSION),
                        failed));
    }

    private Future<?> round(String owner, Map<Member, Outcome> outcomes) {
        List<Member> told = outcomes.keySet().stream()
                .filter(member ->
                        outcomes.get(member) == Outcome.CLEARED && !member.id().equals(book.machine()))
                .toList();
        return peers.vertx()
                .executeBlocking(Executors.callable(() -> book.clearings().clear(owner)), false)
                .compose(_ -> Future.all(told.stream()
                        .map(member -> tell(member).map(outcome -> outcomes.put(member, outcome)))
                        .toList()));
    }

    /** An exchange of records succeeds also where a file could not be deleted, so each machine is asked about its files. */
    private Future<?> confirm(Map<Member, Outcome> outcomes, List<Reply.Undeleted> failed) {
        return Future.join(outcomes.keySet().stream()
                        .filter(member -> outcomes.get(member) == Outcome.CLEARED)
                        .map(member -> sweep(member).andThen(swept -> {
                            if (swept.failed()) {
                                outcomes.put(member, Outcome.PENDING);
                            } else if (!swept.result().trouble().isEmpty()) {
                                outcomes.put(member, Outcome.FAILED);
                                failed.add(new Reply.Undeleted(
                                        member.name(),
                                        Bounds.abridge(swept.result().trouble(), Frame.MAX_MESSAGE_CHARACTERS)));
                            }
                        }))
                        .toList())
                .otherwiseEmpty();
    }

    private Future<Reply.Swept> sweep(Member member) {
        var order = new MemberOrder.SweepCaches();
        return member.id().equals(book.machine())
                ? bus.ask(BusAddresses.SWEEP_CACHES, order)
                : peers.connect(member.id()).compose(peer -> order.sendTo(peer, SWEEP_TIMEOUT));
    }

    private Future<Outcome> tell(Member member) {
        return peers.connect(member.id())
                .timeout(PATIENCE.toMillis(), TimeUnit.MILLISECONDS)
                .compose(
                        _ -> bus.ask(BusAddresses.EXCHANGE_RECORDS, member.id()).map(Outcome.CLEARED))
                .otherwise(
                        failure -> failure instanceof OtherVersionException ? Outcome.OTHER_VERSION : Outcome.PENDING);
    }

    private static List<String> names(Map<Member, Outcome> outcomes, Outcome wanted) {
        return outcomes.keySet().stream()
                .filter(member -> outcomes.get(member) == wanted)
                .map(Member::name)
                .toList();
    }
}
