package shoal.verticles.quic;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.internal.ContextInternal;
import java.time.InstantSource;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Role;
import shoal.core.relay.Mark;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;

/** An endpoint's connections: one to each peer, made when it is wanted and kept alive while it is of use. It lives on the event loop. */
final class ConnectionTable {
    private static final Logger LOG = LoggerFactory.getLogger(ConnectionTable.class);

    private static final int MAX_ADDRESS_BOOK = 4096;

    /** A status leaves a connection to each member, and each that is kept costs pings. This many cover the controllers and administrators. */
    private static final int MAX_KEPT_UNUSED = 8;

    private final Map<NodeId, QuicPeer> peers = new HashMap<>();

    /** Connections under a {@link StaleConnectionCheck}. Callers wait for its verdict, since what they sent into a dead one would vanish unnoticed. */
    private final Map<QuicPeer, Future<?>> doubted = new HashMap<>();

    private final Set<QuicPeer> connections = new HashSet<>();
    private final Set<QuicPeer> fromBeforeSleep = new HashSet<>();
    private final Map<Endpoint, Future<QuicPeer>> dialing = new HashMap<>();
    final List<Consumer<PeerConnection>> peerListeners = new CopyOnWriteArrayList<>();
    final List<Consumer<PeerConnection>> lossListeners = new CopyOnWriteArrayList<>();
    private final LinkedHashMap<NodeId, Contact> addressBook = new LinkedHashMap<>();

    volatile InstantSource wallClock = InstantSource.system();

    private long awakeAtMillis = System.currentTimeMillis();

    private final ContextInternal loop;
    private final QuicEndpoint.Timeouts timeout;
    private final NatTraversal routing;
    private final UpgradeChannel upgrades;
    private final Predicate<NodeId> isOwn;

    ConnectionTable(
            ContextInternal loop,
            QuicEndpoint.Timeouts timeout,
            NatTraversal routing,
            UpgradeChannel upgrades,
            Predicate<NodeId> isOwn) {
        this.loop = loop;
        this.timeout = timeout;
        this.routing = routing;
        this.upgrades = upgrades;
        this.isOwn = isOwn;
    }

    /** Every open connection, also those of guests and of other versions. */
    List<QuicPeer> all() {
        return List.copyOf(connections);
    }

    /** The one connection that is in use for each peer. */
    List<PeerConnection> peers() {
        return List.copyOf(peers.values());
    }

    @Nullable Contact contactOf(NodeId id) {
        return addressBook.get(id);
    }

    void add(QuicPeer peer) {
        connections.add(peer);
        if (peer.isOfOtherVersion()) {
            upgrades.established(peer);
            return;
        }
        if (peer.isGuest() || isOwn.test(peer.id())) {
            return;
        }
        upgrades.forget(peer.id());
        QuicPeer before = peers.get(peer.id());
        if (before == null || !before.isOpen()) {
            peers.put(peer.id(), peer);
        } else if (peer.role() != Role.CLIENT) { // A command may have its machine's key.
            replaceIfDead(before, peer);
        }
        if (peer.isReachable()) {
            remember(peer.contact());
        }
        LOG.debug("connected with {}", peer);
        peerListeners.forEach(listener -> listener.accept(peer));
    }

    /** A peer that does not acknowledge is gone: the transport gives the connection up when its time is over. */
    void ping() {
        noticeSleep();
        for (QuicPeer peer : inUse()) {
            // Any packet from the peer does what a ping would. A connection without streams gets every second one.
            long dueNanos = timeout.ping().toNanos() * (peer.openStreams() > 0 ? 3 : 6) / 4;
            if (!(peer.link() instanceof MigratingPath link) || link.silenceNanos() > dueNanos) {
                peer.say(new DhtFrame.Ping());
            }
        }
    }

    /** The connections that are kept alive. The others end at the idle timeout, unless the peer keeps them. */
    List<QuicPeer> inUse() {
        long now = System.nanoTime();
        long longest = connections.stream()
                .mapToLong(peer -> peer.unusedNanos(now))
                .filter(nanos -> nanos > 0)
                .sorted()
                .skip(MAX_KEPT_UNUSED)
                .findFirst()
                .orElse(Long.MAX_VALUE);
        long limit =
                Math.min(timeout.unused().toNanos(), Math.max(timeout.idle().toNanos(), longest));
        return connections.stream()
                .filter(peer -> peer.unusedNanos(now) < limit)
                .toList();
    }

    /**
     * Peers give our connections up while this machine sleeps, and what we then send on them is lost without an error. So new streams
     * get new connections. The old ones stay open, because the clock may only have been set forward.
     */
    private void noticeSleep() {
        long now = wallClock.millis();
        if (now - awakeAtMillis > QuicEndpoint.TIMEOUT.idle().toMillis()) {
            fromBeforeSleep.addAll(peers.values());
            peers.clear();
            dialing.values().removeIf(Future::isComplete);
        }
        awakeAtMillis = now;
    }

    Future<QuicPeer> reach(NodeId id, @Nullable Contact hint) {
        noticeSleep();
        QuicPeer known = peers.get(id);
        if (known != null && known.isOpen()) {
            Future<?> verdict = doubted.get(known);
            return verdict == null || verdict.isComplete()
                    ? Future.succeededFuture(known)
                    : verdict.transform(_ -> reach(id, hint));
        }
        if (upgrades.openTo(id) instanceof QuicPeer other) {
            return Future.succeededFuture(other);
        }
        List<Endpoint> hints = hint == null ? List.of() : hint.endpoints();
        boolean alone = hints.size() == 1
                && hints.getFirst().peer() == null
                && !routing.dialler().isRacing(id)
                && !routing.prefersLinks()
                && routing.routesTo(Mark.of(id, Hash256.ZERO)).isEmpty()
                && !routing.relays().isPending();
        Future<QuicPeer> made =
                alone ? dial(hints.getFirst(), id) : routing.dialler().reach(id, hints);
        return made.recover(failure -> {
            QuicPeer came = peers.get(id); // the peer may have dialled meanwhile
            return came != null && came.isOpen() ? Future.succeededFuture(came) : Future.failedFuture(failure);
        });
    }

    void remember(Contact contact) {
        addressBook.putLast(contact.id(), contact);
        if (addressBook.size() > MAX_ADDRESS_BOOK) {
            addressBook.pollFirstEntry();
        }
    }

    /** With one address and no relay there is nothing to race, and callers that dial the address share the attempt. */
    private Future<QuicPeer> dial(Endpoint target, NodeId id) {
        return dial(target)
                .compose(peer -> peer.id().equals(id)
                        ? Future.succeededFuture(peer)
                        : Future.failedFuture(new PeerRefusedException(
                                ErrorCode.LOST,
                                target + " is " + peer.id().toShortHex() + ", not " + id.toShortHex() + ".")));
    }

    Future<QuicPeer> dial(Endpoint target) {
        noticeSleep();
        Future<QuicPeer> pending = dialing.get(target);
        if (pending != null && !(pending.succeeded() && !pending.result().isOpen())) {
            return pending;
        }
        Promise<QuicPeer> connected = loop.promise();
        dialing.put(target, connected.future());
        connected.future().onFailure(_ -> dialing.remove(target, connected.future()));
        routing.dialler().dial(target, false).onComplete(connected);
        return connected.future();
    }

    private void replaceIfDead(QuicPeer earlier, QuicPeer later) {
        Future<?> verdict = new StaleConnectionCheck(loop, earlier, later)
                .isDead()
                .map(isDead -> {
                    if (isDead) {
                        closed(earlier);
                        lost(earlier);
                        if (peers.putIfAbsent(later.id(), later) == null) {
                            peerListeners.forEach(listener -> listener.accept(later));
                        }
                    }
                    return isDead;
                })
                .timeout(StaleConnectionCheck.LONGEST_WAIT_MILLIS, TimeUnit.MILLISECONDS);
        doubted.put(earlier, verdict);
        verdict.onComplete(_ -> doubted.remove(earlier, verdict));
    }

    void lost(QuicPeer peer) {
        peer.markClosed();
        connections.remove(peer);
        upgrades.lost(peer);
        MigratingPath link = peer.link();
        if (link != null) {
            routing.later(link::close); // the codec has yet to send the close
        }
        if (peers.remove(peer.id(), peer) || fromBeforeSleep.remove(peer) && !peers.containsKey(peer.id())) {
            LOG.debug("lost {}", peer);
            lossListeners.forEach(listener -> listener.accept(peer));
        }
        dialing.values().removeIf(pending -> pending.succeeded() && pending.result() == peer);
    }

    static Future<Void> closed(QuicPeer peer) {
        peer.markClosed(); // from now on, whether the other side has heard it or not
        return peer.connection().close();
    }

    Future<?> closeAll(Predicate<QuicPeer> which) {
        return Future.join(List.copyOf(connections).stream()
                .filter(which)
                .map(ConnectionTable::closed)
                .toList());
    }
}
