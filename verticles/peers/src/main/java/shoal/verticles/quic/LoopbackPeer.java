package shoal.verticles.quic;

import io.vertx.core.Future;
import io.vertx.core.internal.ContextInternal;
import io.vertx.core.internal.VertxInternal;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PeerInfo;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.NetworkPath;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.TrafficCounters;

/** A process's connection to itself. By it a machine's coordinator and its node talk as they do with any other, and no packet is sent. */
record LoopbackPeer(QuicEndpoint endpoint, HelloHandshake greeting, StreamAcceptors acceptors, String cluster)
        implements PeerConnection {
    @Override
    public NodeId id() {
        return endpoint.nodeId();
    }

    @Override
    public Role role() {
        return greeting.role();
    }

    @Override
    public PeerInfo info() {
        return greeting.info();
    }

    @Override
    public Right right() {
        return Right.COORDINATE;
    }

    @Override
    public boolean isTrusted() {
        return true;
    }

    @Override
    public boolean isLocal() {
        return true;
    }

    @Override
    public Endpoint remote() {
        return endpoint.here();
    }

    @Override
    public NetworkPath way() {
        return new NetworkPath(null, false, "it is this machine");
    }

    @Override
    public @Nullable String machineHost() {
        return null;
    }

    @Override
    public TrafficCounters traffic() {
        return TrafficCounters.NONE;
    }

    @Override
    public boolean isReachable() {
        return !endpoint.advertised().isEmpty();
    }

    @Override
    public Contact contact() {
        return endpoint.contact();
    }

    @Override
    public ConnectionFrame.@Nullable Welcome welcome() {
        return null;
    }

    @Override
    public boolean isOpen() {
        return true;
    }

    @Override
    public Future<FrameStream> open(StreamKind kind) {
        var owner = (ContextInternal) endpoint.vertx().getOrCreateContext();
        return owner.succeededFuture(LoopbackStream.open(this, kind, owner));
    }

    @Override
    public Future<Frame> ask(StreamKind kind, Frame question, Duration timeout) {
        return RequestReply.ask((VertxInternal) endpoint.vertx(), this, kind, question, timeout);
    }

    @Override
    public Future<Void> close() {
        return Future.succeededFuture();
    }

    @Override
    public String toString() {
        return "this machine";
    }
}
