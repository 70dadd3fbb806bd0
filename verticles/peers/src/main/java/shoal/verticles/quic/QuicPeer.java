package shoal.verticles.quic;

import io.vertx.core.Future;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.internal.VertxInternal;
import io.vertx.core.net.QuicConnection;
import io.vertx.core.net.QuicStream;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.Introduction;
import shoal.codec.wire.PeerInfo;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.NetworkPath;
import shoal.verticles.peer.OtherVersionException;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.TrafficCounters;

/** A QUIC connection whose hello is done. */
final class QuicPeer implements PeerConnection {
    private static final Logger LOG = LoggerFactory.getLogger(QuicPeer.class);

    private final QuicEndpoint endpoint;
    private final QuicConnection connection;
    private final NodeId id;
    private final Said said;
    private final boolean isOfOtherVersion;
    private final Endpoint remote;
    private final boolean outgoing;
    private final boolean guest;
    private final @Nullable MigratingPath link;
    private final boolean tunnelled;
    private volatile PeerAccessGate.Pass pass;
    private volatile boolean open = true;
    private volatile ConnectionFrame.@Nullable Welcome welcome;
    private final AtomicInteger openStreams = new AtomicInteger();
    private volatile long usedNanos = System.nanoTime();
    private @Nullable QuicStream control;

    /** What a hello and a welcome both say. */
    record Said(
            Role role,
            String cluster,
            List<Endpoint> endpoints,
            Hash256 secretProof,
            Introduction introduction,
            String software) {}

    QuicPeer(
            QuicEndpoint endpoint,
            QuicConnection connection,
            NodeId id,
            Said said,
            PeerAccessGate.Pass pass,
            Endpoint remote,
            boolean outgoing,
            boolean guest) {
        this.endpoint = endpoint;
        this.connection = connection;
        this.id = id;
        this.said = said;
        this.pass = pass;
        this.isOfOtherVersion = HelloHandshake.isOfOtherVersion(connection);
        InetSocketAddress seen = Ip.literal(HelloHandshake.remote(connection));
        this.link = endpoint.routing().linkOf(connection);
        this.tunnelled = link == null && seen != null && Ip.isAlias(seen);
        this.remote = tunnelled ? HelloHandshake.remote(connection) : remote;
        this.outgoing = outgoing;
        this.guest = guest;
    }

    /** Whether the connection belongs to the {@link UpgradeChannel}. */
    boolean isOfOtherVersion() {
        return isOfOtherVersion;
    }

    @Override
    public PeerInfo info() {
        return said.introduction().info();
    }

    @Override
    public Right right() {
        return pass.right();
    }

    @Override
    public boolean isTrusted() {
        return pass.trusted();
    }

    @Override
    public boolean isLocal() {
        return pass.local();
    }

    /** Logs that the peer has broken the protocol. */
    void blame(String what) {
        if (isTrusted()) {
            LOG.warn("{} {}", this, what);
        } else {
            endpoint.strangerLog().refused(remote(), StrangerLog.Cause.MALFORMED, what);
        }
    }

    Said said() {
        return said;
    }

    void admit(PeerAccessGate.Pass now) {
        pass = now;
    }

    /** Whether the connection was made on the side, by {@link QuicEndpoint#connectAsGuest}. */
    boolean isGuest() {
        return guest;
    }

    @Override
    public NodeId id() {
        return id;
    }

    @Override
    public Role role() {
        return said.role();
    }

    @Override
    public String cluster() {
        return said.cluster();
    }

    @Override
    public Endpoint remote() {
        return link == null ? remote : link.remote();
    }

    @Override
    public NetworkPath way() {
        return link != null
                ? link.way()
                : new NetworkPath(
                        null, tunnelled, tunnelled ? "UDP does not get through" : "its address can be reached");
    }

    @Override
    public @Nullable String machineHost() {
        return link != null ? link.machineHost() : tunnelled ? null : remote.host();
    }

    @Override
    public TrafficCounters traffic() {
        return link == null ? TrafficCounters.NONE : link.traffic();
    }

    /** Null for plain QUIC. */
    @Nullable MigratingPath link() {
        return link;
    }

    /** Takes a frame that follows the hello or the welcome. */
    void heard(Frame frame) {
        if (link != null) {
            link.heard(frame);
        }
    }

    @Override
    public boolean isReachable() {
        return !said.endpoints().isEmpty();
    }

    @Override
    public Contact contact() {
        if (said.endpoints().isEmpty()) {
            throw new IllegalStateException(this + " takes no connections");
        }
        return new Contact(id, said.endpoints());
    }

    void welcome(ConnectionFrame.Welcome said) {
        welcome = said;
    }

    @Override
    public ConnectionFrame.@Nullable Welcome welcome() {
        return welcome;
    }

    boolean isOutgoing() {
        return outgoing;
    }

    @Override
    public boolean isOpen() {
        return open;
    }

    void markClosed() {
        open = false;
    }

    QuicConnection connection() {
        return connection;
    }

    /** The stream that the hello was said on. */
    void control(QuicStream stream) {
        control = stream;
    }

    int openStreams() {
        return openStreams.get();
    }

    void streamOpened() {
        openStreams.incrementAndGet();
    }

    void streamClosed() {
        openStreams.decrementAndGet();
        used();
    }

    void used() {
        usedNanos = System.nanoTime();
    }

    /** For how long no stream has been open. */
    long unusedNanos(long nowNanos) {
        return openStreams.get() > 0 ? 0 : nowNanos - usedNanos;
    }

    /** Says something on the stream of the hello, unless that is full. On the endpoint's event loop. */
    void say(Frame frame) {
        QuicStream stream = control;
        if (open && stream != null && !stream.writeQueueFull()) {
            stream.write(Buffer.buffer(FrameEncoder.toBytes(frame)));
        }
    }

    @Override
    public Future<FrameStream> open(StreamKind kind) {
        return endpoint.openStream(this, kind, endpoint.vertx().getOrCreateContext());
    }

    @Override
    public Future<Frame> ask(StreamKind kind, Frame question, Duration timeout) {
        if (isOfOtherVersion && !UpgradeChannel.carries(question)) {
            return Future.failedFuture(
                    new OtherVersionException(this, endpoint.upgrades().sentence(this)));
        }
        return RequestReply.ask((VertxInternal) endpoint.vertx(), this, kind, question, timeout);
    }

    @Override
    public Future<Void> close() {
        return endpoint.close(this);
    }

    @Override
    public String toString() {
        NetworkPath way = way();
        InetSocketAddress at = Ip.literal(remote());
        boolean hidden = at != null && Ip.isAlias(at);
        return role().text() + " " + id.toShortHex() + (hidden ? " (" + way + ")" : " at " + remote());
    }

    @Override
    public String software() {
        return said().software();
    }
}
