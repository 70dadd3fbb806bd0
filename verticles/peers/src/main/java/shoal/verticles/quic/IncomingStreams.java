package shoal.verticles.quic;

import io.vertx.core.buffer.Buffer;
import io.vertx.core.internal.ContextInternal;
import io.vertx.core.net.QuicConnection;
import io.vertx.core.net.QuicStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;

/** Hands each stream that a peer opens to whoever takes its kind, or turns it down. It lives on the endpoint's event loop. */
final class IncomingStreams {
    private static final Logger LOG = LoggerFactory.getLogger(IncomingStreams.class);

    /** A frame gets its memory when it is announced, so the guests in the pool can claim no more than 8 MiB. */
    private static final int MAX_GUEST_STREAMS = 8;

    private static final int MAX_GUEST_FRAME_BYTES = 8 * 1024;

    private final ContextInternal loop;
    private final Role role;
    private final StreamAcceptors acceptors;
    private final HelloHandshake greeting;
    private final UnauthenticatedConnections strangers;
    private final UpgradeChannel upgrades;

    IncomingStreams(
            ContextInternal loop,
            Role role,
            StreamAcceptors acceptors,
            HelloHandshake greeting,
            UnauthenticatedConnections strangers,
            UpgradeChannel upgrades) {
        this.loop = loop;
        this.role = role;
        this.acceptors = acceptors;
        this.greeting = greeting;
        this.strangers = strangers;
        this.upgrades = upgrades;
    }

    /** Reads the stream's kind, one byte for all kinds there are, and hands the rest on. */
    void opened(QuicConnection connection, NodeId id, QuicStream stream, @Nullable QuicPeer[] holder) {
        stream.pause();
        // A peer may withdraw a stream before its first byte is read, which is no error here.
        stream.exceptionHandler(failure -> LOG.debug("a new stream of {}: {}", id.toShortHex(), failure.toString()));
        if (!strangers.mayOpen(connection)) {
            return;
        }
        stream.handler(first -> {
            if (first.length() == 0) {
                return;
            }
            stream.handler(_ -> {}); // What follows on a stream that is turned down is no kind.
            QuicPeer peer = holder[0];
            Buffer rest = first.slice(1, first.length());
            if (peer == null) {
                if (first.getByte(0) == StreamKind.CONTROL.number() && stream.id() == 0) {
                    greeting.readHello(connection, id, stream, rest, holder);
                } else {
                    stream.reset(0);
                }
                return;
            }
            StreamKind kind;
            try {
                kind = StreamKind.ofNumber(first.getByte(0) & 0xff);
            } catch (MalformedException unknown) {
                peer.blame("opened a stream: " + unknown.getMessage());
                stream.reset(0);
                return;
            }
            handOver(peer, kind, stream, rest);
        });
        stream.resume();
    }

    private ConnectionFrame.@Nullable Refused refusalOf(QuicPeer peer, StreamKind kind) {
        if (!acceptors.kinds().contains(kind)) {
            return new ConnectionFrame.Refused(
                    ErrorCode.UNSUPPORTED, "a " + role.text() + " takes no streams of kind " + kind);
        }
        return peer.right().includes(Right.toOpen(kind))
                ? null
                : new ConnectionFrame.Refused(
                        ErrorCode.NOT_ALLOWED,
                        "this needs the right '" + Right.toOpen(kind).text() + "', and this machine has '"
                                + peer.right().text() + "'. Ask the swarm's owner for another invitation.");
    }

    private void handOver(QuicPeer peer, StreamKind kind, QuicStream stream, Buffer rest) {
        StreamAcceptors.Acceptor acceptor =
                peer.isOfOtherVersion() ? upgrades.acceptor(peer, kind) : acceptors.sole(kind);
        ConnectionFrame.Refused refusal = peer.isOfOtherVersion() && acceptor == null
                ? new ConnectionFrame.Refused(ErrorCode.VERSION, upgrades.sentence(peer))
                : refusalOf(peer, kind);
        if (refusal != null) {
            stream.write(Buffer.buffer(FrameEncoder.toBytes(refusal)));
            stream.end();
            stream.abort(0);
            return;
        }
        boolean isStranger = peer.right() == Right.GUEST;
        if (isStranger && peer.openStreams() >= MAX_GUEST_STREAMS) {
            stream.reset(0);
            stream.abort(0);
            return;
        }
        stream.pause();
        var frames = new QuicFrameStream(peer, kind, stream, acceptor == null ? loop : acceptor.owner());
        if (isStranger) {
            frames.limit(MAX_GUEST_FRAME_BYTES);
        }
        frames.begin(rest);
        if (acceptor == null) {
            frames.offerTo(acceptors);
        } else {
            acceptor.owner().runOnContext(_ -> acceptor.handler().accept(frames));
        }
    }
}
