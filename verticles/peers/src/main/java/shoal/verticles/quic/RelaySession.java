package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelPromise;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.net.InetSocketAddress;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.core.relay.Route;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.peer.RelayRegistration;

/** One registration at a relay: a guest connection, its RELAY stream, and the ticket. On the endpoint's event loop. */
final class RelaySession implements RelayHandle {
    private static final Logger LOG = LoggerFactory.getLogger(RelaySession.class);
    private static final long FIRST_BIND_MILLIS = 250;
    private static final int FIRST_BINDS = 20;

    private final NatTraversal routing;
    private final Endpoint name;
    private final Route.Relayed route;
    private final QuicPeer peer;
    private final InetSocketAddress address;
    private final Promise<RelaySession> bound = Promise.promise();
    private final Promise<Void> closed = Promise.promise();
    private Consumer<Boolean> onBound = _ -> {};
    private @Nullable DatagramMac seal;
    private long ticket;
    private long counter;
    private long answered;
    private long cookie;
    private Endpoint observed;
    private boolean spent;

    RelaySession(NatTraversal routing, Endpoint name, Route.Relayed route, QuicPeer peer, InetSocketAddress address) {
        this.routing = routing;
        this.name = name;
        this.route = route;
        this.peer = peer;
        this.address = address;
        ConnectionFrame.Welcome welcome = peer.welcome();
        observed = welcome == null ? name : welcome.observed();
    }

    /** Completes when the relay has bound the ticket to this socket's address. */
    Future<RelaySession> register() {
        if (!peer.info().takes(StreamKind.RELAY)) {
            fail(ErrorCode.UNSUPPORTED, " is no relay. Name a rendezvous, or start it with relay.serve=true.");
            return bound.future();
        }
        peer.open(StreamKind.RELAY).onFailure(bound::tryFail).onSuccess(stream -> {
            stream.onEnd(this::close);
            stream.onClose(this::close);
            stream.onFrame(this::heard);
            stream.send(new ConnectionFrame.RelayRegister(routing.salt()));
        });
        routing.tunnels().onClose(address, this::close);
        repeatFirstBind(FIRST_BINDS);
        return bound.future().onFailure(_ -> close());
    }

    private void repeatFirstBind(int left) {
        routing.after(FIRST_BIND_MILLIS, () -> {
            if (left == 0) {
                fail(ErrorCode.LOST, " does not confirm the registration. Name another relay.");
            } else if (!bound.future().isComplete()) {
                bind();
                repeatFirstBind(left - 1);
            }
        });
    }

    private void heard(Frame frame) {
        if (frame instanceof ConnectionFrame.RelayRegistered(long given, Hash256 key)
                && seal == null
                && routing.relays().hold(given, this)) {
            ticket = given;
            seal = new DatagramMac(key);
            bind();
        } else if (frame instanceof ConnectionFrame.Refused(ErrorCode code, String message)) {
            fail(code, ": " + message);
        } else {
            fail(ErrorCode.MALFORMED, " answered a registration with " + frame.type() + ". Name another relay.");
        }
    }

    private void fail(ErrorCode code, String why) {
        if (bound.tryFail(new PeerRefusedException(code, name + why))) {
            close();
        }
    }

    void bind() {
        if (seal != null) {
            ByteBuf bind = NatDatagramCodec.allocate(NatDatagramCodec.BIND_BYTES)
                    .writeByte(NatDatagramCodec.BIND)
                    .writeLong(ticket)
                    .writeLong(++counter)
                    .writeLong(cookie);
            seal.append(bind).writeZero(NatDatagramCodec.BIND_BYTES - bind.readableBytes());
            routing.underlay().send(bind, address);
        }
    }

    void bound(ByteBuf bytes) {
        if (seal == null
                || NatDatagramCodec.counter(bytes) <= answered
                || !seal.holds(bytes, NatDatagramCodec.BOUND_SEALED_BYTES)) {
            return;
        }
        answered = NatDatagramCodec.counter(bytes);
        int flags = bytes.getByte(NatDatagramCodec.BIND_SEALED_BYTES);
        if ((flags & NatDatagramCodec.IS_BOUND) == 0) {
            if (cookie != NatDatagramCodec.cookie(bytes)) {
                cookie = NatDatagramCodec.cookie(bytes);
                bind();
            }
            return;
        }
        if (!spent && (flags & NatDatagramCodec.IS_SPENT) != 0) {
            LOG.warn("the relay {} passes on no more today. Name another one, or raise its relay.bytesPerDay.", name);
        }
        spent = (flags & NatDatagramCodec.IS_SPENT) != 0;
        var host = new byte[16];
        bytes.getBytes(NatDatagramCodec.BIND_SEALED_BYTES + 1, host);
        Endpoint before = observed;
        observed = Ip.endpoint(Ip.of(host, bytes.getUnsignedShort(NatDatagramCodec.BOUND_SEALED_BYTES - Short.BYTES)));
        if (!bound.tryComplete(this)) {
            onBound.accept(!observed.equals(before));
        }
    }

    /** @param listener hears of each later answer, and whether the observed address has changed */
    void onBound(Consumer<Boolean> listener) {
        onBound = listener;
    }

    Future<Void> closed() {
        return closed.future();
    }

    void close() {
        if (closed.tryComplete()) {
            routing.relays().release(ticket, this);
            bound.tryFail(new PeerRefusedException(ErrorCode.LOST, name + " closed the connection."));
            peer.close();
        }
    }

    RelayRegistration status() {
        return new RelayRegistration(name, peer.id(), observed, route.tcp());
    }

    @Override
    public Route.Relayed route() {
        return route;
    }

    @Override
    public Endpoint name() {
        return name;
    }

    @Override
    public NodeId id() {
        return peer.id();
    }

    @Override
    public void forward(ByteBuf datagram, ChannelPromise promise) {
        routing.underlay().write(datagram.setLong(1, ticket), address, promise);
    }
}
