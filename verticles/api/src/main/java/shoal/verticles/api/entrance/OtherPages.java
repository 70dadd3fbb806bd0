package shoal.verticles.api.entrance;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.NodeId;
import shoal.codec.member.Member;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Right;
import shoal.verticles.bus.Local;
import shoal.verticles.identity.Authority;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.Peers;
import shoal.verticles.peer.Reach;

/** Exchanges {@link PageCard}s with the other members, and carries wishes for certificates to the administrators. One event loop. */
final class OtherPages {
    private static final Logger LOG = LoggerFactory.getLogger(OtherPages.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private final Peers peers;
    private final SwarmBook book;
    private final Runnable onNews;
    private final Map<NodeId, PageCard> cards = new HashMap<>();

    /** The card that each was last sent, or that could not be sent for want of a connection. */
    private final Map<NodeId, PageCard> sent = new HashMap<>();

    /** The administrators that have not granted a wish since they were last heard. */
    private final Set<NodeId> failed = new HashSet<>();

    private PageCard own = PageCard.CLOSED;

    OtherPages(Peers peers, SwarmBook book, Runnable onNews) {
        this.peers = peers;
        this.book = book;
        this.onNews = onNews;
        peers.onPeer(peer -> {
            if (peer.has(Feature.ENTRANCE) && sent.remove(peer.id()) != null) {
                onNews.run();
            }
        });
    }

    private Stream<NodeId> withPage() {
        return book.roster().members().stream()
                .filter(member -> member.right().includes(Right.ASK))
                .map(Member::id);
    }

    /** Only such a machine gets the names, or is gone on at. Any other would be sent text and keys that nobody meant for it. */
    static boolean maySeeText(SwarmBook book, NodeId id) {
        return book.roster()
                .member(id)
                .filter(member -> member.right() == Right.COORDINATE)
                .isPresent();
    }

    /** This machine's place among those, from 1; 0 if it is none of them. */
    int number() {
        return withPage().filter(id -> maySeeText(book, id)).toList().indexOf(book.machine()) + 1;
    }

    /** The cards of the others among them, in the roster's order. */
    Map<NodeId, PageCard> cards() {
        var all = new LinkedHashMap<NodeId, PageCard>();
        withPage()
                .filter(id -> cards.containsKey(id) && maySeeText(book, id))
                .forEach(id -> all.put(id, cards.get(id)));
        return all;
    }

    /** Sends the card to those that lack it. Completes when all have answered or failed. */
    Future<?> tell(PageCard card) {
        own = card;
        return Future.join(withPage()
                        .filter(id -> !id.equals(book.machine()) && !card.equals(sent.put(id, card)))
                        .map(id -> ask(id, card.toOrder(null, null)))
                        .toList())
                .otherwiseEmpty();
    }

    /** For a swarm that has no people any more. */
    void close() {
        own = PageCard.CLOSED;
        sent.clear();
    }

    private Future<MemberOrder.Entrance> ask(NodeId id, MemberOrder.Entrance order) {
        return peers.connect(id)
                .compose(peer -> !peer.has(Feature.ENTRANCE)
                        ? Future.failedFuture("it runs an earlier version")
                        : order.sendTo(peer, TIMEOUT)
                                .map(answer -> hear(peer, answer))
                                .onFailure(_ -> sent.remove(id)))
                .onFailure(failure -> LOG.debug("no card from {}: {}", id.toShortHex(), failure.getMessage()));
    }

    private MemberOrder.Entrance hear(PeerConnection peer, MemberOrder.Entrance order) {
        PageCard told = PageCard.of(order);
        boolean isNear = peer.way().isDirect()
                && (Reach.isLoopback(peer.remote()) || peer.remote().host().equals(told.address()));
        PageCard card = isNear ? told : told.fromAfar();
        failed.remove(peer.id());
        if (!card.equals(cards.put(peer.id(), card))) {
            onNews.run();
        }
        return order;
    }

    /** @param grant turns a wish into the answer to it */
    Future<MemberOrder.Entrance> answer(Local.EntranceOrder order, Function<String, Future<String>> grant) {
        if (withPage().noneMatch(order.from()::equals)) {
            return Future.failedFuture("the machine has no page");
        }
        return peers.connect(order.from())
                .compose(peer -> hear(peer, order.order()).wish() instanceof String wish
                        ? grant.apply(wish).map(pem -> own.toOrder(null, pem))
                        : Future.succeededFuture(own.toOrder(null, null)));
    }

    /** The administrator with the greatest authority, as far as it answers. */
    Optional<Map.Entry<NodeId, Authority.Id>> signer() {
        return book.administrators().stream()
                .filter(id -> !failed.contains(id))
                .flatMap(id -> cards.get(id) instanceof PageCard card && card.signs() instanceof Authority.Id signs
                        ? Stream.of(Map.entry(id, signs))
                        : Stream.empty())
                .max(Map.Entry.comparingByValue());
    }

    Future<String> wish(NodeId administrator, String wish) {
        return ask(administrator, own.toOrder(wish, null))
                .map(answer -> Objects.requireNonNullElse(answer.granted(), ""))
                .onFailure(_ -> {
                    failed.add(administrator);
                    sent.remove(administrator); // Its next card makes it count again.
                });
    }
}
