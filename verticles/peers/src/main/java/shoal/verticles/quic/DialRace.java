package shoal.verticles.quic;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.net.QuicConnection;
import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.core.relay.Mark;
import shoal.core.relay.Route;
import shoal.verticles.peer.AddressScopes;
import shoal.verticles.peer.PeerRefusedException;

/**
 * One attempt to reach a peer on all hints and relays side by side. Each makes its own TLS handshake, and only a connection with the
 * right id says hello. A member, or a process that has relays, dials hints on a {@link MigratingPath} first, so that the connection can change its route
 * later; plain QUIC follows for peers that know no links. On the endpoint's event loop.
 */
final class DialRace {
    /** Between two hints, so that a peer with several addresses is spared handshakes. */
    private static final long STAGGER_MILLIS = 25;

    /** A plain connection on loopback is faster than a link and may be trusted, so it gets a head start. */
    private static final long LOOPBACK_LEAD_MILLIS = 250;

    private static final long PLAIN_AFTER_MILLIS = 300;

    /** A stall of Wi-Fi must not leave two members with a connection that cannot move. */
    private static final long MEMBERS_PLAIN_AFTER_MILLIS = 800;

    private static final long TCP_AFTER_MILLIS = 1500;

    /** An early packet to a router can spoil the hole punching, so public hints wait while a relay may know the peer. */
    private static final long PUBLIC_AFTER_MILLIS = 2000;

    /** A relay may pass the handshake and then drop all. */
    private static final long NEXT_HELLO_MILLIS = 1500;

    private static final int MAX_HINTS = 32;

    private final NatTraversal routing;
    private final Dialler dialler;
    private final byte[] idPrefix;
    private final @Nullable Mark mark;
    private final BiFunction<QuicConnection, Endpoint, Future<QuicPeer>> greet;
    private final Promise<QuicPeer> outcome = Promise.promise();
    private final Set<Endpoint> hints = new HashSet<>();
    private final Set<Route> relays = new HashSet<>();
    private final List<MigratingPath> dialling = new ArrayList<>();
    private final List<Runnable> publicHints = new ArrayList<>();
    private final ArrayDeque<Ready> ready = new ArrayDeque<>();
    private final Set<MigratingPath> mayKnow = new HashSet<>();
    private @Nullable Throwable failure;
    private long leadMillis;
    private int running;
    private boolean greets;

    private record Ready(
            QuicConnection connection,
            Endpoint target,
            @Nullable MigratingPath link) {}

    /** @param idPrefix empty for any peer at the hints */
    DialRace(NatTraversal routing, byte[] idPrefix, BiFunction<QuicConnection, Endpoint, Future<QuicPeer>> greet) {
        this.routing = routing;
        this.dialler = routing.dialler();
        this.idPrefix = idPrefix;
        this.mark = idPrefix.length == 0 ? null : Mark.of(idPrefix);
        this.greet = greet;
        outcome.future().onComplete(_ -> {
            dialling.forEach(MigratingPath::close);
            while (!ready.isEmpty()) {
                discard(ready.remove());
            }
        });
    }

    Future<QuicPeer> outcome() {
        return outcome.future();
    }

    /** Starts the hints that are new, and the relays that are. */
    void add(List<Endpoint> more) {
        running++;
        List<Endpoint> fresh = more.stream()
                .filter(hint -> hint.peer() == null && hints.size() < MAX_HINTS && hints.add(hint))
                .toList();
        if (fresh.stream()
                .map(Ip::literal)
                .anyMatch(at -> at != null && at.getAddress().isLoopbackAddress())) {
            leadMillis = LOOPBACK_LEAD_MILLIS;
        }
        if (mark != null) {
            for (Route route : routing.routesTo(mark)) {
                if (relays.add(route)) {
                    throughRelay(mark, route);
                }
            }
        }
        for (int i = 0; i < fresh.size(); i++) {
            Endpoint hint = fresh.get(i);
            after(i * STAGGER_MILLIS, () -> run(() -> dialler.resolve(hint).onSuccess(at -> toHint(hint, at))));
        }
        startPublicHintsIfUnknown();
        ended();
    }

    private void throughRelay(Mark peer, Route route) {
        RelayHandle relay = routing.relay(route);
        if (relay == null) {
            return;
        }
        MigratingPath link = newLink(peer, route);
        mayKnow.add(link);
        link.onUnknown(() -> {
            mayKnow.remove(link);
            startPublicHintsIfUnknown();
            if (mayKnow.isEmpty() && hints.isEmpty() && !routing.relays().isPending()) {
                outcome.tryFail(unknownAtRelays());
            }
        });
        after(leadMillis, () -> handshake(relay.name(), link.alias(), link));
    }

    private void toHint(Endpoint hint, InetSocketAddress address) {
        if (routing.relays().isNamed(hint)) {
            boolean known = routing.relays().live().stream()
                    .anyMatch(session ->
                            session.name().equals(hint) && session.route().tcp());
            after(
                    known ? 0 : TCP_AFTER_MILLIS,
                    () -> run(() -> dialler.tunnel(hint, address).onSuccess(alias -> handshake(hint, alias, null))));
        }
        Mark peer = mark;
        if (peer == null
                || relays.isEmpty() && !routing.relays().isPending() && !routing.prefersLinks()
                || address.getAddress().isLoopbackAddress()
                || !dialler.isInReach(address)) {
            handshake(hint, address, null);
            return;
        }
        Runnable dial = () -> {
            MigratingPath link = newLink(peer, new Route.Direct(Ip.endpoint(address)));
            handshake(hint, link.alias(), link);
            after(routing.prefersLinks() ? MEMBERS_PLAIN_AFTER_MILLIS : PLAIN_AFTER_MILLIS, () -> {
                if (dialling.stream().noneMatch(MigratingPath::isHeard) && ready.isEmpty() && !greets) {
                    fallBack(peer, hint, address);
                } else {
                    after(PUBLIC_AFTER_MILLIS, () -> fallBack(peer, hint, address));
                }
            });
        };
        if (AddressScopes.isPrivate(address.getAddress()) || routing.relays().isNamed(hint)) {
            after(leadMillis, dial);
        } else {
            publicHints.add(dial);
            after(PUBLIC_AFTER_MILLIS, this::startPublicHints);
            startPublicHintsIfUnknown();
        }
    }

    /**
     * Dials plain QUIC where a link has not answered. A member that was only starting answers whichever handshake is repeated first, and
     * a plain connection could never move to a cable. So once the peer is known to listen, a new link gets a head start.
     */
    private void fallBack(Mark peer, Endpoint hint, InetSocketAddress address) {
        run(() -> dialler.handshake(hint, address).compose(connection -> {
            boolean triesAgain = routing.prefersLinks() && !greets && !outcome().isComplete();
            if (triesAgain) {
                MigratingPath link = newLink(peer, new Route.Direct(Ip.endpoint(address)));
                handshake(hint, link.alias(), link);
            }
            return arrived(new Ready(connection, hint, null), triesAgain ? NEXT_HELLO_MILLIS : 0);
        }));
    }

    private void startPublicHintsIfUnknown() {
        if (mayKnow.isEmpty() && !routing.relays().isPending()) {
            startPublicHints();
        }
    }

    private void startPublicHints() {
        while (!publicHints.isEmpty() && !outcome().isComplete()) {
            publicHints.removeFirst().run();
        }
    }

    private MigratingPath newLink(Mark peer, Route route) {
        MigratingPath link = routing.links().dial(peer, route);
        dialling.add(link);
        return link;
    }

    private void handshake(Endpoint target, InetSocketAddress address, @Nullable MigratingPath link) {
        run(() -> dialler.handshake(target, address)
                .recover(silent -> Future.failedFuture(
                        link != null && link.origin() == null ? silentThrough(target, link) : silent))
                .compose(connection -> arrived(new Ready(connection, target, link), 0)));
    }

    /** @param waitMillis for which a later connection may go first */
    private Future<Void> arrived(Ready made, long waitMillis) {
        dialling.remove(made.link());
        NodeId id = HelloHandshake.peerId(made.connection());
        if (outcome().isComplete()) {
            discard(made);
        } else if (id == null
                || !Arrays.equals(id.hash().toBytes(), 0, idPrefix.length, idPrefix, 0, idPrefix.length)) {
            discard(made);
            mayKnow.remove(made.link());
            startPublicHintsIfUnknown();
            return Future.failedFuture(new PeerRefusedException(
                    ErrorCode.LOST,
                    made.target() + " is " + (id == null ? "unidentified" : id.toShortHex()) + ", not " + wanted()
                            + "."));
        } else {
            if (greets) {
                ready.addLast(made);
            } else {
                ready.addFirst(made);
            }
            after(waitMillis, () -> {
                if (!greets) {
                    greetNext();
                }
            });
        }
        return Future.succeededFuture();
    }

    private void greetNext() {
        Ready next = ready.poll();
        greets = next != null;
        if (next == null) {
            return;
        }
        running++;
        Future<QuicPeer> hello = greet.apply(next.connection(), next.target());
        routing.after(NEXT_HELLO_MILLIS, () -> {
            if (!hello.isComplete()) {
                greetNext();
            }
        });
        hello.onSuccess(outcome::tryComplete).onFailure(cause -> {
            if (next.link() != null) {
                next.link().close();
            }
            failure = cause;
            // The peer itself has said no; a closed connection may be the work of a relay.
            if (cause instanceof PeerRefusedException refused && refused.code() != ErrorCode.LOST) {
                outcome.tryFail(cause);
            }
            greetNext();
        });
        hello.onComplete(_ -> ended());
    }

    private static void discard(Ready made) {
        made.connection().close().onComplete(_ -> {
            if (made.link() != null) {
                made.link().close();
            }
        });
    }

    /** The race is lost when nothing runs or waits any more. */
    private void run(Supplier<Future<?>> step) {
        running++;
        step.get().onComplete(done -> {
            if (done.failed() && failure == null) {
                failure = done.cause();
            }
            ended();
        });
    }

    private void after(long millis, Runnable step) {
        if (outcome().isComplete()) {
            return;
        }
        if (millis == 0) {
            step.run();
            return;
        }
        running++;
        routing.after(millis, () -> {
            after(0, step);
            ended();
        });
    }

    private void ended() {
        if (--running == 0 && !(mark != null && routing.relays().isPending())) {
            outcome.tryFail(
                    failure != null
                            ? failure
                            : new PeerRefusedException(ErrorCode.LOST, "no address of " + wanted() + " is known."));
        }
    }

    private PeerRefusedException unknownAtRelays() {
        return new PeerRefusedException(
                ErrorCode.LOST, "no relay knows " + wanted() + ". Is it running, and does it use the same relay?");
    }

    private PeerRefusedException silentThrough(Endpoint relay, MigratingPath link) {
        return mayKnow.contains(link)
                ? new PeerRefusedException(
                        ErrorCode.LOST,
                        wanted() + " does not answer through the relay " + relay + ". Are both running?")
                : unknownAtRelays();
    }

    private String wanted() {
        return HexFormat.of().formatHex(idPrefix, 0, Math.min(Integer.BYTES, idPrefix.length));
    }

    void cancel() {
        outcome.tryFail(new PeerRefusedException(ErrorCode.LOST, "the endpoint was closed."));
    }
}
