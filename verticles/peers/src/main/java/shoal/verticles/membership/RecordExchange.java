package shoal.verticles.membership;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Executors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.PeerConnection;

/**
 * Brings two machines' {@link ReplicatedRecord}s into step, by push-pull anti-entropy. The asker sends its digests, and gets what differs. If it still
 * has other records after their merge, it sends those. One event loop.
 */
public final class RecordExchange {
    static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final Logger LOG = LoggerFactory.getLogger(RecordExchange.class);

    private final Context context;
    private final LocalSwarmRecords book;
    private final Set<PeerConnection> running = new HashSet<>();
    private final Map<PeerConnection, Promise<Void>> waiting = new HashMap<>();

    public RecordExchange(Context context, LocalSwarmRecords book) {
        this.context = context;
        this.book = book;
    }

    /** Completes when both have what either had at the call. All calls during one exchange share the next. Any thread may call it. */
    public Future<Void> with(PeerConnection peer) {
        return !peer.info().takes(StreamKind.MEMBERS)
                ? Future.succeededFuture()
                : Future.future(done -> context.runOnContext(_ -> {
                    waiting.computeIfAbsent(peer, _ -> Promise.promise())
                            .future()
                            .onComplete(done);
                    begin(peer);
                }));
    }

    /** Shows this machine's credentials where its hello is refused, and takes the roster that it is told. A guest's frames must be small. */
    Future<Void> asGuest(PeerConnection peer) {
        return peer.ask(StreamKind.MEMBERS, book.credentials(), TIMEOUT)
                .compose(answer -> context.executeBlocking(
                        Executors.callable(
                                () -> book.consider((MembershipFrame.RosterNews) answer, ExchangePeer.of(peer))),
                        false))
                .mapEmpty();
    }

    private void begin(PeerConnection peer) {
        if (!running.contains(peer) && waiting.remove(peer) instanceof Promise<Void> callers) {
            running.add(peer);
            exchange(peer)
                    .onFailure(failure -> LOG.debug("no records from {}: {}", peer, failure.getMessage()))
                    .onComplete(result -> context.runOnContext(_ -> {
                        running.remove(peer);
                        callers.handle(result);
                        begin(peer);
                    }));
        }
    }

    private Future<Void> exchange(PeerConnection peer) {
        return context.executeBlocking(() -> news(ExchangePeer.of(peer), Map.of()), false)
                .compose(digests -> ask(peer, digests))
                .compose(rest -> rest.hasOffers() ? ask(peer, rest).mapEmpty() : Future.succeededFuture());
    }

    private Future<RecordUpdate> ask(PeerConnection peer, RecordUpdate own) {
        return peer.ask(StreamKind.MEMBERS, own.toFrame(), TIMEOUT)
                .compose(told ->
                        context.executeBlocking(() -> answer(ExchangePeer.of(peer), RecordUpdate.of(told)), false));
    }

    /** Merges what was offered, and returns what the other still lacks. It blocks. @throws MalformedException for another swarm's roster */
    RecordUpdate answer(ExchangePeer other, RecordUpdate news) {
        book.hearTime(news.epochSeconds(), other);
        book.records().forEach((name, replica) -> {
            try {
                if (news.records().get(name) instanceof RecordUpdate.Told told
                        && told.offer().hasRemaining()
                        && (replica instanceof RosterRecord
                                || belongs(other, replica) && replica.offer(other) != null)) {
                    replica.hear(Frame.copy(told.offer()), other);
                }
            } catch (MalformedException | IllegalArgumentException unusable) {
                if (replica.equals(book.rosters)) {
                    throw unusable;
                }
                LOG.debug("the {} of {} are passed over: {}", name, other.id().toShortHex(), unusable.getMessage());
            }
        });
        return news(other, news.records());
    }

    RecordUpdate news(ExchangePeer to, Map<String, RecordUpdate.Told> theirs) {
        var own = new LinkedHashMap<String, RecordUpdate.Told>();
        book.records().forEach((name, replica) -> {
            if ((replica instanceof RosterRecord || belongs(to, replica))
                    && replica.offer(to) instanceof byte[] offer) {
                Hash256 digest = Hash256.sha256(offer);
                boolean differs = theirs.get(name) instanceof RecordUpdate.Told other
                        && !other.digest().equals(digest);
                own.put(
                        name,
                        new RecordUpdate.Told(
                                digest, ByteBuffer.wrap(differs && belongs(to, replica) ? offer : new byte[0])));
            }
        });
        return new RecordUpdate(book.clock().instant().getEpochSecond(), own);
    }

    /** A predecessor's records pass between its members alone. A newer roster can show that a machine is one, and proves itself. */
    private boolean belongs(ExchangePeer other, ReplicatedRecord<?> replica) {
        return replica.book.equals(book)
                || replica.book.roster().member(other.id()).isPresent();
    }
}
