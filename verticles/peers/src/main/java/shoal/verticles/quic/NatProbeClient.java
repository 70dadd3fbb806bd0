package shoal.verticles.quic;

import io.netty.handler.codec.quic.QuicChannel;
import io.netty.handler.codec.quic.QuicConnectionPathStats;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.internal.net.QuicConnectionInternal;
import java.net.InetSocketAddress;
import java.util.HashSet;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.AddressScopes;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.NatProbeResult.Mapping;
import shoal.verticles.quic.NatProbeResult.Strangers;

/** Probes this machine's NAT once, against one relay's {@link NatProbeServer}. On the endpoint's event loop. */
final class NatProbeClient {
    private static final long TIMEOUT_MILLIS = 3000;

    /** For the relay's datagrams, which it sent before it said so. */
    private static final long KNOCK_MILLIS = 400;

    private static final long PACE_MILLIS = 40;

    /** Path MTU discovery needs packets to ride on, and some round trips for each size that fails. */
    private static final int MTU_PINGS = 75;

    private final NatTraversal routing;
    private final Endpoint relay;
    private final Set<Long> knocks = new HashSet<>();
    private @Nullable Endpoint outer;
    private Mapping mapping = Mapping.UNKNOWN;
    private Strangers strangers = Strangers.UNKNOWN;
    private int datagramBytes;

    /** @param knocked whether the relay's datagram came in before one went out to its port */
    private record Seen(Endpoint observed, boolean knocked) {}

    NatProbeClient(NatTraversal routing, Endpoint relay) {
        this.routing = routing;
        this.relay = relay;
    }

    Future<NatProbeResult> run() {
        Dialler dialler = routing.dialler();
        routing.onCheck(nonce -> {
            if (knocks.size() < 16) {
                knocks.add(nonce);
            }
        });
        Future<InetSocketAddress> address = dialler.resolve(relay);
        Future<Void> udp = address.compose(at ->
                dialler.dialRelay(relay, at).compose(peer -> overUdp(peer, at).eventually(peer::close)));
        Future<Void> tcp = address.compose(at -> dialler.tunnel(relay, at))
                .compose(alias -> dialler.dialRelay(relay, alias))
                .compose(QuicPeer::close);
        return Future.join(udp, tcp).transform(_ -> {
            routing.onCheck(_ -> {});
            return Future.succeededFuture(
                    new NatProbeResult(outer, why(udp), why(tcp), mapping, strangers, datagramBytes));
        });
    }

    private String why(Future<?> done) {
        if (done.cause() instanceof TimeoutException) {
            return "a second UDP port of " + relay.host() + " cannot be reached; a firewall may stand before it.";
        }
        return done.succeeded() ? "" : String.valueOf(done.cause().getMessage());
    }

    private Future<Void> overUdp(QuicPeer peer, InetSocketAddress at) {
        Endpoint first = Objects.requireNonNull(peer.welcome()).observed();
        outer = first;
        Future<Void> sized = discoverMtu(peer, MTU_PINGS);
        if (!peer.info().takes(StreamKind.RELAY)) {
            return sized.transform(_ -> Future.failedFuture(relay + " is no relay. Name a rendezvous."));
        }
        Future<Void> mapped = ask(peer, at, false).compose(quiet -> {
            mapping = !quiet.observed().equals(first)
                    ? Mapping.NEW_FOR_EACH
                    : routing.ownAddresses().contains(first) || AddressScopes.isLoopback(first)
                            ? Mapping.NONE
                            : Mapping.SAME_FOR_ALL;
            return ask(peer, at, true).map(second -> {
                boolean spoiled =
                        mapping != Mapping.NEW_FOR_EACH && !second.observed().equals(first);
                strangers =
                        second.knocked() ? Strangers.GET_IN : spoiled ? Strangers.SPOIL_THE_MAPPING : Strangers.DROPPED;
                return null;
            });
        });
        return Future.join(mapped, sized).mapEmpty();
    }

    private Future<Seen> ask(QuicPeer peer, InetSocketAddress at, boolean knock) {
        long nonce = DatagramMac.RANDOM.nextLong();
        return peer.open(StreamKind.RELAY).compose(stream -> {
            Promise<Seen> seen = Promise.promise();
            Future<Seen> bounded = seen.future().timeout(TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
            var state = new Object() {
                boolean begun;
                boolean knocked;
            };
            stream.onFrame(frame -> {
                if (frame instanceof ConnectionFrame.RelayChecking(int port) && !state.begun) {
                    state.begun = true;
                    routing.after(knock ? KNOCK_MILLIS : 1, () -> {
                        state.knocked = knocks.contains(nonce);
                        send(nonce, new InetSocketAddress(at.getAddress(), port), bounded);
                    });
                } else if (frame instanceof ConnectionFrame.RelayChecked(Endpoint observed)) {
                    seen.tryComplete(new Seen(observed, state.knocked));
                } else {
                    seen.tryFail(
                            frame instanceof ConnectionFrame.Refused(ErrorCode code, String message)
                                    ? new PeerRefusedException(code, relay + ": " + message)
                                    : new PeerRefusedException(
                                            ErrorCode.MALFORMED, relay + " answered with " + frame.type() + "."));
                }
            });
            stream.send(new ConnectionFrame.RelayCheck(nonce, knock));
            return bounded.andThen(_ -> stream.reset());
        });
    }

    private void send(long nonce, InetSocketAddress to, Future<?> until) {
        if (!until.isComplete()) {
            routing.underlay().send(NatDatagramCodec.check(nonce), to);
            routing.after(5 * PACE_MILLIS, () -> send(nonce, to, until));
        }
    }

    private Future<Void> discoverMtu(QuicPeer peer, int pings) {
        Promise<Void> done = Promise.promise();
        peer.say(new DhtFrame.Ping());
        routing.after(PACE_MILLIS, () -> {
            var channel = (QuicChannel) ((QuicConnectionInternal) peer.connection())
                    .channelHandlerContext()
                    .channel();
            channel.collectPathStats(0).addListener(collected -> {
                if (collected.getNow() instanceof QuicConnectionPathStats stats) {
                    datagramBytes = (int) stats.pmtu();
                }
                if (pings == 0 || !peer.isOpen() || datagramBytes >= UdpTuning.NETWORK_PAYLOAD_BYTES) {
                    done.complete();
                } else {
                    discoverMtu(peer, pings - 1).onComplete(done);
                }
            });
        });
        return done.future();
    }
}
