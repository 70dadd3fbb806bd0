package shoal.verticles.api.entrance;

import io.vertx.core.Context;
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
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.PageAccessMessage;
import shoal.verticles.identity.Authority;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.peer.AddressScopes;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/** Reads the other members' {@link PageCard}s, and carries wishes for certificates to the administrators. One event loop. */
final class PageCardExchange {
    private static final Logger LOG = LoggerFactory.getLogger(PageCardExchange.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final LocalSwarmRecords book;
    private final Runnable onNews;
    private final Map<NodeId, PageCard> cards = new HashMap<>();

    /** The administrators that have not granted a wish since they were last heard. */
    private final Set<NodeId> failed = new HashSet<>();

    private PageCard own = PageCard.CLOSED;

    PageCardExchange(PeerNetwork peers, CommandBus bus, LocalSwarmRecords book, Runnable onNews) {
        this.peers = peers;
        this.book = book;
        this.onNews = onNews;
        this.bus = bus;
        Context loop = peers.vertx().getOrCreateContext();
        book.cards().onChange(() -> loop.runOnContext(_ -> read()));
        peers.onPeer(peer -> {
            read(peer);
            if (failed.remove(peer.id())) {
                onNews.run();
            }
        });
        loop.runOnContext(_ -> read());
    }

    private Stream<NodeId> withPage() {
        return book.roster().members().stream()
                .filter(member -> member.right().includes(Right.ASK))
                .map(Member::id);
    }

    /** Only such a machine gets the names, or is gone on at. Any other would be sent text and keys that nobody meant for it. */
    static boolean maySeeText(LocalSwarmRecords book, NodeId id) {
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

    /** Publishes the own card. Completes when the other members have told theirs, or failed. */
    Future<?> tell(PageCard card) {
        boolean isNews = !card.toOrder(null, null).equals(book.cards().of(book.machine()));
        own = card;
        book.cards().put(card.toOrder(null, null));
        return Future.join(withPage()
                        .filter(id -> !id.equals(book.machine()) && (isNews || failed.contains(id)))
                        .map(id -> bus.ask(BusAddresses.EXCHANGE_RECORDS, id).onSuccess(_ -> failed.remove(id)))
                        .toList())
                .transform(_ -> read());
    }

    /** Only the connection tells whether a card's address is of this network. */
    private Future<?> read() {
        return peers.connected().onSuccess(all -> all.forEach(this::read));
    }

    private void read(PeerConnection peer) {
        try {
            if (peer.info().isMachine(Right.ASK)
                    && !peer.id().equals(book.machine())
                    && book.cards().of(peer.id()) instanceof MemberOrder.Entrance told) {
                boolean isNear = peer.way().isDirect()
                        && (AddressScopes.isLoopback(peer.remote())
                                || peer.remote().host().equals(told.address()));
                PageCard card = isNear ? PageCard.of(told) : PageCard.of(told).fromAfar();
                if (!card.equals(cards.put(peer.id(), card))) {
                    failed.remove(peer.id());
                    onNews.run();
                }
            }
        } catch (MalformedException unusable) {
            LOG.debug("no card from {}: {}", peer, unusable.getMessage());
        }
    }

    /** For a swarm that has no people any more. */
    void close() {
        own = PageCard.CLOSED;
        book.cards().put(own.toOrder(null, null));
    }

    /** @param grant turns a wish into the answer to it */
    Future<MemberOrder.Entrance> answer(PageAccessMessage.EntranceOrder order, Function<String, Future<String>> grant) {
        if (withPage().noneMatch(order.from()::equals)) {
            return Future.failedFuture("the machine has no page");
        }
        return order.order().wish() instanceof String wish
                ? grant.apply(wish).map(pem -> own.toOrder(null, pem))
                : Future.succeededFuture(own.toOrder(null, null));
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
        return peers.connect(administrator)
                .compose(peer -> own.toOrder(wish, null).sendTo(peer, TIMEOUT))
                .map(answer -> Objects.requireNonNullElse(answer.granted(), ""))
                .onFailure(_ -> failed.add(administrator));
    }
}
