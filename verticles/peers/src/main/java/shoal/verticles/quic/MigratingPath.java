package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelPromise;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.Frame;
import shoal.core.relay.Mark;
import shoal.core.relay.PathChoice;
import shoal.core.relay.Route;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.AddressScopes;
import shoal.verticles.peer.NetworkPath;
import shoal.verticles.peer.TrafficCounters;

/**
 * The path, or link, of one QUIC connection, whose route may change while it runs. Until the hello is done it keeps its first route;
 * then a {@link PathChoice} decides. On the endpoint's event loop, but for the methods that say how it goes.
 */
final class MigratingPath implements UdpPacketRouter.Carrier {
    /** In place of a mark that is not known yet. Only the first packet of a link must name its receiver. */
    static final Mark NOBODY = new Mark(0, (short) 0);

    private static final Logger LOG = LoggerFactory.getLogger(MigratingPath.class);

    /** With the head and the headers of IPv6 this fits a PPPoE line. Larger packets are dropped, so QUIC's MTU discovery stays below. */
    private static final int LARGE_BYTES = 1400;

    /** With the head this fits the smallest MTU of IPv6. A larger packet goes in two halves on a route that has not carried one. */
    private static final int SMALL_BYTES = 1205;

    private static final byte PROBE = 1;
    private static final byte ANSWER = 2;
    private static final byte FIRST_HALF = 3;
    private static final byte SECOND_HALF = 4;

    /** Every version drops it. */
    private static final byte PADDING = 5;

    /** Kind, whether it goes directly, nonce and clock. */
    private static final int PROBE_SEALED_BYTES = 18;

    /** The machine hears of traffic this often at most. */
    private static final long NOTICE_NANOS = 40_000_000;

    private final NatTraversal routing;
    private final UdpPacketRouter underlay;
    private final long number;
    private final InetSocketAddress alias;
    private final Hash256 key = DatagramMac.newKey();
    private final PathActivity activity = new PathActivity();
    private Mark peerMark;
    private Route route;
    private @Nullable InetSocketAddress direct;
    private @Nullable RelayHandle relay;
    private BatchSender.@Nullable Target batchTarget;
    private boolean large;
    private boolean isInHouse;
    private boolean hasTwoPaths;
    private PathChoice.Reason reason = PathChoice.Reason.SEARCHING;
    private @Nullable QuicPeer peer;
    private @Nullable StateMachineDriver<PathChoice.Input, PathChoice.Effect> driver;
    private @Nullable PathChoice choice;
    private @Nullable DatagramMac ownSeal;
    private @Nullable DatagramMac peerSeal;
    private ConnectionFrame.@Nullable PathOffer offered;
    private ConnectionFrame.@Nullable PathOffer peersOffer;
    private List<Endpoint> peersOwn = List.of();
    private Runnable onUnknown = () -> {};
    private byte @Nullable [] firstHalf;
    private byte halves;
    private boolean heard;
    private boolean claimed;
    private boolean closed;
    private long heardNanos;
    private long sentNanos;
    private volatile NetworkPath way = new NetworkPath(null, false, "");
    private volatile Endpoint remote;
    private volatile @Nullable String machineHost;
    private volatile long directBytes;
    private volatile long relayedBytes;

    MigratingPath(NatTraversal routing, long number, Mark peerMark, Route route) {
        this.routing = routing;
        this.underlay = routing.underlay();
        this.number = number;
        this.peerMark = peerMark;
        this.route = route;
        alias = underlay.newAlias(this);
        remote = Ip.endpoint(alias);
        follow();
    }

    long number() {
        return number;
    }

    InetSocketAddress alias() {
        return alias;
    }

    /** Whether anything has come on it. */
    boolean isHeard() {
        return heard;
    }

    long silenceNanos() {
        return StateMachineDriver.nowNanos() - heardNanos;
    }

    void onUnknown(Runnable handler) {
        onUnknown = handler;
    }

    void unknown() {
        if (!heard) {
            underlay.onLoop(onUnknown);
        }
    }

    /** True for the first caller only: a link carries one connection. */
    boolean claim() {
        boolean free = !claimed;
        claimed = true;
        return free;
    }

    // ------------------------------------------------------------------------------------------------- packets

    @Override
    public void carry(ByteBuf packet, ChannelPromise promise) {
        int size = packet.readableBytes();
        if (size <= SMALL_BYTES || large && size <= LARGE_BYTES || routing.isOnLoopback()) {
            write(route, begin(route, size).writeBytes(packet), promise);
        } else if (size <= LARGE_BYTES) {
            halves++;
            write(route, half(FIRST_HALF, packet, size / 2), underlay.newPromise());
            write(route, half(SECOND_HALF, packet, packet.readableBytes()), promise);
        } else {
            underlay.succeedLater(promise);
            size = 0;
        }
        packet.release();
        sent(size);
    }

    @Override
    public BatchSender.@Nullable Target batchTarget() {
        return batchTarget;
    }

    private void sent(int bytes) {
        count(route, bytes);
        long now = StateMachineDriver.nowNanos();
        if (now - sentNanos >= NOTICE_NANOS) {
            sentNanos = now;
            notice(new PathChoice.Input.Sent());
        }
    }

    private ByteBuf half(byte which, ByteBuf packet, int bytes) {
        return begin(route, 2 + bytes).writeByte(which).writeByte(halves).writeBytes(packet, bytes);
    }

    private ByteBuf begin(Route on, int payloadBytes) {
        return NatDatagramCodec.begin(
                on instanceof Route.Direct ? NatDatagramCodec.DIRECT : NatDatagramCodec.SEND,
                0,
                peerMark,
                number ^ 1,
                payloadBytes);
    }

    private void write(Route on, ByteBuf datagram, ChannelPromise promise) {
        InetSocketAddress address = on == route ? direct : addressOf(on);
        RelayHandle through = on == route ? relay : routing.relay(on);
        if (address != null) {
            underlay.write(datagram, address, promise);
        } else if (through != null) {
            through.forward(datagram, promise);
        } else {
            datagram.release();
            underlay.succeedLater(promise);
        }
    }

    private static @Nullable InetSocketAddress addressOf(Route route) {
        return route instanceof Route.Direct(Endpoint address) ? Ip.literal(address) : null;
    }

    void received(ByteBuf payload, Route from) {
        heard = true;
        byte kind = payload.getByte(0);
        if (NatDatagramCodec.isQuic(payload)) {
            deliver(payload.retain(), from);
        } else if (kind == PROBE || kind == ANSWER) {
            probed(payload, from);
        } else if (kind == FIRST_HALF && payload.readableBytes() > 2 && payload.readableBytes() <= SMALL_BYTES) {
            firstHalf = ByteBufUtil.getBytes(payload, 1, payload.readableBytes() - 1);
        } else if (kind == SECOND_HALF && payload.readableBytes() > 2) {
            byte[] first = firstHalf;
            firstHalf = null;
            if (first != null && first[0] == payload.getByte(1)) {
                ByteBuf whole = NatDatagramCodec.allocate(first.length + payload.readableBytes());
                deliver(whole.writeBytes(first, 1, first.length - 1).writeBytes(payload.skipBytes(2)), from);
            }
        }
    }

    private void deliver(ByteBuf packet, Route from) {
        count(from, packet.readableBytes());
        long now = StateMachineDriver.nowNanos();
        if (now - heardNanos >= NOTICE_NANOS) {
            heardNanos = now;
            notice(new PathChoice.Input.Heard(from));
        }
        underlay.deliver(packet, alias);
    }

    /** After the codec's present work, which an effect must not enter again. */
    private void notice(PathChoice.Input input) {
        activity.note(input instanceof PathChoice.Input.Sent, StateMachineDriver.nowNanos());
        // In a house, quick probes pay only where a cable and Wi-Fi can stand in for each other.
        if (driver != null && (!isInHouse || activity.isUnanswered() || hasTwoPaths && activity.isBusy())) {
            routing.later(() -> {
                feed(input);
                if (!isInHouse) {
                    routing.relays().busy();
                }
            });
        }
    }

    @SuppressWarnings("NonAtomicVolatileUpdate") // only the event loop writes
    private void count(Route on, int bytes) {
        if (on instanceof Route.Direct || on.equals(route) && way.isDirect()) {
            directBytes += bytes;
        } else {
            relayedBytes += bytes;
        }
    }

    // -------------------------------------------------------------------------------------------------- probes

    private void probed(ByteBuf payload, Route from) {
        // The seal covers the kind of route, so that a relay cannot pass itself off as a direct path.
        if (peerSeal == null
                || !peerSeal.holds(payload, PROBE_SEALED_BYTES)
                || payload.getBoolean(1) != from instanceof Route.Direct) {
            return;
        }
        long nonce = payload.getLong(2);
        if (payload.getByte(0) == PROBE) {
            sendProbe(ANSWER, from, nonce, false);
            underlay.onLoop(() -> feed(new PathChoice.Input.Probed(from)));
        } else {
            var answered = new PathChoice.Input.Answered(nonce, payload.getLong(10));
            underlay.onLoop(() -> feed(answered));
        }
    }

    private void sendProbe(byte kind, Route on, long nonce, boolean padded) {
        if (ownSeal == null) {
            return;
        }
        ByteBuf probe = ownSeal.append(NatDatagramCodec.allocate(PROBE_SEALED_BYTES + DatagramMac.SIZE_BYTES)
                .writeByte(kind)
                .writeBoolean(on instanceof Route.Direct)
                .writeLong(nonce)
                .writeLong(StateMachineDriver.nowNanos()));
        int size = padded ? LARGE_BYTES : probe.readableBytes();
        int padding = size - probe.readableBytes();
        write(on, begin(on, size).writeBytes(probe).writeZero(padding), underlay.newPromise());
        probe.release();
        underlay.flushSoon();
    }

    // ------------------------------------------------------------------------------------- the choice of a path

    /** The hello is done. */
    void established(QuicPeer made) {
        peer = made;
        ownSeal = new DatagramMac(key);
        routing.links().proven(this);
        follow();
        offer();
    }

    /** Tells the peer this side's addresses if they have changed. A guest learns none. */
    private void offer() {
        if (peer == null) {
            return;
        }
        var offer = peer.isGuest()
                ? new ConnectionFrame.PathOffer(key, routing.salt(), List.of(), List.of())
                : new ConnectionFrame.PathOffer(key, routing.salt(), routing.ownAddresses(), routing.outerAddresses());
        if (!offer.equals(offered)) {
            offered = offer;
            peer.say(offer);
            feed(new PathChoice.Input.Moved());
        }
    }

    /** Takes what the peer says on the stream of the hello. */
    void heard(Frame frame) {
        if (frame instanceof ConnectionFrame.PunchAt(long nanos)) {
            feed(new PathChoice.Input.PunchAt(nanos));
        } else if (frame instanceof ConnectionFrame.PathOffer offer && peer != null && !closed) {
            if (driver == null) {
                peerSeal = new DatagramMac(offer.key());
                peerMark = Mark.of(peer.id(), offer.salt());
                choice = new PathChoice(route, peer.isOutgoing(), DatagramMac.RANDOM);
                driver = new StateMachineDriver<>(routing.vertx(), choice, new PathChoice.Input.Tick(), this::carryOut);
                feed(new PathChoice.Input.Relays(routing.routesTo(peerMark)));
            }
            peersOffer = offer;
            takeOffer();
            follow();
        }
    }

    /** Which of the peer's addresses can be probed also depends on this side's. */
    private void takeOffer() {
        if (peer != null && peersOffer instanceof ConnectionFrame.PathOffer offer) {
            peersOwn = peer.isGuest() ? List.of() : routing.probeable(offer.own());
            feed(new PathChoice.Input.Offered(peersOwn, peer.isGuest() ? List.of() : routing.probeable(offer.outer())));
        }
    }

    /** The relays or the addresses of this side have changed. */
    void refresh() {
        feed(new PathChoice.Input.Relays(routing.routesTo(peerMark)));
        takeOffer();
        follow();
        offer();
    }

    private void feed(PathChoice.Input input) {
        if (driver != null) {
            driver.feed(input);
        }
    }

    private void carryOut(PathChoice.Effect effect) {
        switch (effect) {
            case PathChoice.Effect.Probe probe -> {
                for (int sent = 0; sent < probe.paddingBefore(); sent += LARGE_BYTES) {
                    write(
                            probe.route(),
                            begin(probe.route(), LARGE_BYTES).writeByte(PADDING).writeZero(LARGE_BYTES - 1),
                            underlay.newPromise());
                }
                sendProbe(PROBE, probe.route(), probe.nonce(), probe.large());
            }
            case PathChoice.Effect.AskToPunch(long peerNanos) -> say(new ConnectionFrame.PunchAt(peerNanos));
            case PathChoice.Effect.Prime(Endpoint address) -> {
                var to = new Route.Direct(address);
                underlay.sendPastTheRouter(begin(to, 0), Objects.requireNonNull(addressOf(to)));
            }
            case PathChoice.Effect.Use use -> {
                boolean changes = !use.route().equals(route);
                route = use.route();
                large = use.large();
                reason = use.reason();
                follow();
                if (changes) {
                    LOG.debug("the way to {}: {}", peer, way.why());
                    say(new DhtFrame.Ping()); // its acknowledgement shows QUIC at once what the old route has lost
                }
            }
        }
    }

    private void say(Frame frame) {
        if (peer != null) {
            peer.say(frame);
        }
    }

    /** Derives from the route all that is read for each packet, or by other threads. */
    private void follow() {
        InetSocketAddress address = addressOf(route);
        RelayHandle through = routing.relay(route);
        direct = address;
        relay = through;
        boolean elsewhere = address != null && !address.getAddress().isLoopbackAddress();
        remote = Ip.endpoint(address != null && elsewhere ? address : alias);
        machineHost = address != null && peersOwn.contains(Ip.endpoint(address))
                ? Ip.endpoint(address).host()
                : null;
        isInHouse =
                address != null && elsewhere && machineHost != null && AddressScopes.isPrivate(address.getAddress());
        batchTarget = address != null && isInHouse && large
                ? new BatchSender.Target(address, directHead(), LARGE_BYTES, this::sent)
                : null;
        if (choice != null) {
            choice.setLocal(isInHouse);
            hasTwoPaths = choice.rates().size() > 1;
        }
        if (address != null) {
            way = new NetworkPath(
                    null, false, machineHost != null ? whyAt(machineHost) : "a path through the routers is open");
        } else if (through instanceof RelayServer own) {
            way = new NetworkPath(null, own.reachesOverTcp(peerMark), "this process is its relay");
        } else if (through != null) {
            boolean tcp = through.route().tcp();
            way = peer != null && through.id().equals(peer.id())
                    ? new NetworkPath(null, tcp, tcp ? "UDP does not get through to it" : "it is this machine's relay")
                    : new NetworkPath(through.name(), tcp, tcp ? "UDP does not get out of this network" : whyRelayed());
        }
    }

    private byte[] directHead() {
        var head = new byte[NatDatagramCodec.HEAD_BYTES];
        NatDatagramCodec.head(Unpooled.wrappedBuffer(head).clear(), NatDatagramCodec.DIRECT, 0, peerMark, number ^ 1);
        return head;
    }

    private String whyAt(String host) {
        Map<Route, Long> rates = choice == null ? Map.of() : choice.rates();
        return rates.size() > 1 && rates.get(route) instanceof Long rate
                ? String.format(
                        Locale.ROOT,
                        "%s, best of %d paths, %,d Mbit/s",
                        host,
                        rates.size(),
                        rate * Byte.SIZE / 1_000_000)
                : "its own address can be reached from here";
    }

    private String whyRelayed() {
        return switch (reason) {
            case DIRECT, SEARCHING -> NetworkPath.SEARCHING;
            case NO_DIRECT_PATH -> "the routers allow no direct path";
            case DIRECT_PATH_STOPPED -> "the direct path has stopped working";
            case DIRECT_PATH_SLOWER -> "the direct path is slower";
        };
    }

    @Override
    public @Nullable InetSocketAddress origin() {
        return direct;
    }

    NetworkPath way() {
        return way;
    }

    /** The alias, unless the route is direct and leaves this machine's loopback interface. */
    Endpoint remote() {
        return remote;
    }

    @Nullable String machineHost() {
        return machineHost;
    }

    TrafficCounters traffic() {
        return new TrafficCounters(directBytes, relayedBytes);
    }

    void close() {
        closed = true;
        if (driver != null) {
            driver.stop();
        }
        underlay.dropAlias(alias);
        routing.links().remove(this);
    }
}
