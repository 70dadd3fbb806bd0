package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelPromise;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Right;
import shoal.core.relay.Mark;
import shoal.core.relay.RelayBudget;
import shoal.core.relay.Route;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.FrameStream;

/**
 * Passes sealed packets on between processes that hold a RELAY stream. A registration has a secret ticket and one address. The address
 * changes only by a sealed BIND that repeats a cookie which was sent to the new address. On the endpoint's event loop.
 */
final class RelayServer implements RelayHandle {
    private static final Logger LOG = LoggerFactory.getLogger(RelayServer.class);
    private static final Route.Relayed OWN = new Route.Relayed(0, false);
    private static final int MAX_OF_A_MACHINE = 8;

    private final NatTraversal routing;
    private final UdpPacketRouter underlay;
    private final RelayPolicy policy;
    private final RelayBudget budget;
    private final NatProbeServer checks;
    private final Map<Long, Entry> tickets = new HashMap<>();

    /** A restarted process has two registrations for a while; the one that bound last stands last. */
    private final Map<Mark, List<Entry>> marks = new HashMap<>();

    private static final class Entry {
        final long ticket = DatagramMac.RANDOM.nextLong();
        final NodeId id;
        final Mark mark;
        final DatagramMac seal;
        final RelayBudget.Account account;

        @Nullable InetSocketAddress address;

        @Nullable InetSocketAddress candidate;

        long cookie;
        long counter;

        Entry(NodeId id, Mark mark, Hash256 key, RelayBudget.Account account) {
            this.id = id;
            this.mark = mark;
            this.seal = new DatagramMac(key);
            this.account = account;
        }
    }

    RelayServer(NatTraversal routing, RelayPolicy policy) {
        this.routing = routing;
        this.underlay = routing.underlay();
        this.policy = policy;
        budget = new RelayBudget(policy.limits(), StateMachineDriver.nowNanos());
        checks = new NatProbeServer(routing);
    }

    void accept(FrameStream stream) {
        var asked = new boolean[1];
        stream.onEnd(stream::end);
        stream.onFrame(frame -> {
            if (asked[0]) {
                stream.reset();
            } else if (!policy.open() && stream.peer().right() == Right.GUEST) {
                stream.refuse(
                        ErrorCode.NOT_ALLOWED,
                        "it relays only for its own cluster. Name another relay, or start it with relay.open=true.");
            } else if (frame instanceof ConnectionFrame.RelayRegister(Hash256 salt)) {
                register(stream, salt);
            } else if (frame instanceof ConnectionFrame.RelayCheck(long nonce, boolean knock)) {
                checks.answer(stream, nonce, knock);
            } else {
                stream.refuse(ErrorCode.UNSUPPORTED, "a relay takes no " + frame.type());
            }
            asked[0] = true;
        });
    }

    private void register(FrameStream stream, Hash256 salt) {
        NodeId id = stream.peer().id();
        if (tickets.size() >= policy.machines()
                || tickets.values().stream().filter(each -> each.id.equals(id)).count() >= MAX_OF_A_MACHINE) {
            stream.refuse(ErrorCode.BUSY, "it is full. Name another relay, or raise its relay.machines.");
            return;
        }
        Hash256 key = DatagramMac.newKey();
        var entry = new Entry(id, Mark.of(id, salt), key, budget.accountOf(id, StateMachineDriver.nowNanos()));
        tickets.put(entry.ticket, entry);
        var peer = (QuicPeer) stream.peer();
        boolean isStranger = peer.right() == Right.GUEST;
        if (isStranger) {
            routing.strangers().relayed(peer.connection());
        }
        stream.onClose(() -> {
            if (isStranger && peer.isOpen()) {
                peer.close(); // Only the registration has bounded this connection.
            }
            tickets.remove(entry.ticket);
            marks.computeIfPresent(entry.mark, (_, same) -> same.remove(entry) && same.isEmpty() ? null : same);
        });
        stream.send(new ConnectionFrame.RelayRegistered(entry.ticket, key));
        LOG.debug("relaying for {}", stream.peer());
    }

    void bind(ByteBuf bytes, InetSocketAddress sender) {
        Entry entry = tickets.get(NatDatagramCodec.ticket(bytes));
        if (entry == null
                || bytes.readableBytes() < NatDatagramCodec.BIND_BYTES
                || NatDatagramCodec.counter(bytes) <= entry.counter
                || !entry.seal.holds(bytes, NatDatagramCodec.BIND_SEALED_BYTES)) {
            return;
        }
        entry.counter = NatDatagramCodec.counter(bytes);
        boolean tunnelled = Ip.isAlias(sender); // TCP has proven the way back
        if (tunnelled || sender.equals(entry.candidate) && NatDatagramCodec.cookie(bytes) == entry.cookie) {
            entry.address = sender;
        }
        boolean bound = sender.equals(entry.address);
        if (bound) {
            List<Entry> same = marks.computeIfAbsent(entry.mark, _ -> new ArrayList<>());
            same.remove(entry);
            same.add(entry);
        } else if (!sender.equals(entry.candidate)) {
            entry.candidate = sender;
            entry.cookie = DatagramMac.RANDOM.nextLong();
        }
        InetSocketAddress observed = underlay.origin(sender);
        byte[] host = observed.getAddress().getAddress();
        boolean spent = budget.isSpent(entry.account, StateMachineDriver.nowNanos());
        ByteBuf answer = NatDatagramCodec.allocate(NatDatagramCodec.BIND_BYTES)
                .writeByte(NatDatagramCodec.BOUND)
                .writeLong(entry.ticket)
                .writeLong(entry.counter)
                .writeLong(bound ? 0 : entry.cookie)
                .writeByte((bound ? NatDatagramCodec.IS_BOUND : 0) | (spent ? NatDatagramCodec.IS_SPENT : 0));
        if (host.length == Integer.BYTES) {
            answer.writeZero(10).writeShort(0xffff);
        }
        underlay.send(entry.seal.append(answer.writeBytes(host).writeShort(observed.getPort())), sender);
    }

    void pass(ByteBuf bytes, InetSocketAddress sender) {
        Entry from = tickets.get(NatDatagramCodec.ticket(bytes));
        if (from == null || !sender.equals(from.address)) {
            return;
        }
        Mark mark = NatDatagramCodec.mark(bytes);
        if (mark.equals(routing.mark())) {
            routing.links().received(bytes, OWN, from.mark);
            return;
        }
        if (!budget.take(from.account, bytes.readableBytes(), StateMachineDriver.nowNanos())) {
            return;
        }
        Entry to = find(mark);
        if (to == null || to.address == null) {
            underlay.send(
                    NatDatagramCodec.begin(
                            NatDatagramCodec.UNKNOWN, from.ticket, mark, NatDatagramCodec.link(bytes), 0),
                    sender);
        } else {
            // A copy, because the datagram is a slice of a large receive buffer that a slow receiver would pin.
            ByteBuf copy = NatDatagramCodec.allocate(bytes.readableBytes()).writeBytes(bytes);
            underlay.send(NatDatagramCodec.readdress(copy, NatDatagramCodec.DELIVER, to.ticket, from.mark), to.address);
        }
    }

    private @Nullable Entry find(Mark mark) {
        List<Entry> same = marks.get(mark);
        return same == null ? null : same.getLast();
    }

    boolean knows(Mark mark) {
        return marks.containsKey(mark);
    }

    boolean reachesOverTcp(Mark mark) {
        Entry entry = find(mark);
        return entry != null && entry.address != null && Ip.isAlias(entry.address);
    }

    void close() {
        checks.close();
    }

    @Override
    public Route.Relayed route() {
        return OWN;
    }

    @Override
    public Endpoint name() {
        return Ip.endpoint(underlay.local());
    }

    @Override
    public NodeId id() {
        return routing.id();
    }

    @Override
    public void forward(ByteBuf datagram, ChannelPromise promise) {
        Entry to = find(NatDatagramCodec.mark(datagram));
        if (to == null || to.address == null) {
            datagram.release();
            underlay.succeedLater(promise);
        } else {
            underlay.write(
                    NatDatagramCodec.readdress(datagram, NatDatagramCodec.DELIVER, to.ticket, routing.mark()),
                    to.address,
                    promise);
        }
    }
}
