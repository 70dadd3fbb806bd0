package shoal.core.tracker;

import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.PeerAddress;
import shoal.codec.base.StateMachine;

/**
 * One announce to a UDP tracker (BEP 15), with the path and query of its address (BEP 41). It starts with the first
 * tick. It gives up much sooner than the BEP's hour, since {@link AnnounceSchedule} tries again.
 */
public final class UdpAnnounce implements StateMachine<UdpAnnounce.Input, UdpAnnounce.Effect> {
    private static final long PROTOCOL_ID = 0x41727101980L;
    private static final int CONNECT = 0;
    private static final int ANNOUNCE = 1;
    private static final int ERROR = 3;
    private static final int URL_DATA = 2;
    private static final int HEADER_BYTES = 8;
    private static final int TRIES = 3;
    private static final long FIRST_TIMEOUT_NANOS = 2_000_000_000L;

    public sealed interface Input {}

    public record Tick() implements Input {}

    /** A datagram from the tracker's address. */
    public record Received(ByteBuffer datagram) implements Input {}

    public sealed interface Effect {}

    public record Send(ByteBuffer datagram) implements Effect {}

    public record Replied(AnnounceReply reply) implements Effect {}

    public record TimedOut() implements Effect {}

    private final URI tracker;
    private final AnnounceRequest request;
    private final int transaction;
    private final boolean v6;
    private int awaited = CONNECT;
    private long connectionId = PROTOCOL_ID;
    private int tries;
    private long deadlineNanos;

    /** @param v6 whether the tracker is reached by IPv6, which decides the form of its peers */
    public UdpAnnounce(URI tracker, AnnounceRequest request, int transaction, boolean v6) {
        this.tracker = tracker;
        this.request = request;
        this.transaction = transaction;
        this.v6 = v6;
    }

    /** The transaction that a tracker's datagram belongs to; 0 if it is too short to have one. */
    public static int transactionOf(ByteBuffer datagram) {
        return datagram.remaining() < HEADER_BYTES ? 0 : datagram.getInt(datagram.position() + 4);
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        if (deadlineNanos == Long.MAX_VALUE) {
            return List.of();
        }
        return switch (input) {
            case Tick _ -> nowNanos < deadlineNanos ? List.of() : tries == TRIES ? end(new TimedOut()) : send(nowNanos);
            case Received(ByteBuffer datagram) -> receive(datagram.slice(), nowNanos);
        };
    }

    @Override
    public long deadlineNanos() {
        return deadlineNanos;
    }

    private List<Effect> receive(ByteBuffer datagram, long nowNanos) {
        if (datagram.remaining() < HEADER_BYTES || transactionOf(datagram) != transaction) {
            return List.of();
        }
        int action = datagram.getInt(0);
        if (action == ERROR) {
            String reason = StandardCharsets.UTF_8
                    .decode(datagram.position(HEADER_BYTES))
                    .toString();
            return end(new Replied(new AnnounceReply.Refusal(reason.replace("\0", ""))));
        }
        if (action == CONNECT && awaited == CONNECT && datagram.remaining() >= 16) {
            connectionId = datagram.getLong(HEADER_BYTES);
            awaited = ANNOUNCE;
            tries = 0;
            return send(nowNanos);
        }
        if (action != ANNOUNCE || awaited != ANNOUNCE) {
            return List.of();
        }
        if (datagram.remaining() < 20) { // opentracker answers so for a torrent that is not on its list.
            return end(new Replied(new AnnounceReply.Refusal("it does not track this torrent")));
        }
        int interval = datagram.getInt(HEADER_BYTES);
        String peers = StandardCharsets.ISO_8859_1.decode(datagram.position(20)).toString();
        return end(new Replied(new AnnounceReply.Peers(
                AnnounceReply.compactPeers(peers, v6 ? PeerAddress.V6_BYTES : PeerAddress.V4_BYTES),
                interval,
                0,
                "",
                "")));
    }

    private List<Effect> end(Effect last) {
        deadlineNanos = Long.MAX_VALUE;
        return List.of(last);
    }

    private List<Effect> send(long nowNanos) {
        deadlineNanos = nowNanos + (FIRST_TIMEOUT_NANOS << tries++);
        ByteWriter out = new ByteWriter().putLong(connectionId).putInt(awaited).putInt(transaction);
        if (awaited == ANNOUNCE) {
            out.putBytes(request.infoHash().toBytes())
                    .putBytes(request.peerId().toBytes())
                    .putLong(request.downloaded())
                    .putLong(request.toldLeft())
                    .putLong(request.uploaded())
                    .putInt(request.event().ordinal())
                    .putInt(0) // The tracker takes the sender's address.
                    .putInt(request.key())
                    .putInt(request.wanted())
                    .putShort(request.toldPort());
            putUrlData(out);
        }
        return List.of(new Send(out.asBuffer()));
    }

    private void putUrlData(ByteWriter out) {
        String query = tracker.getRawQuery();
        byte[] url = (Objects.requireNonNullElse(tracker.getRawPath(), "") + (query == null ? "" : "?" + query))
                .getBytes(StandardCharsets.UTF_8);
        for (int at = 0; at < url.length; at += 255) {
            byte[] part = Arrays.copyOfRange(url, at, Math.min(url.length, at + 255));
            out.putByte(URL_DATA).putByte(part.length).putBytes(part);
        }
    }
}
