package shoal.core.utp;

import java.nio.ByteBuffer;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Backoff;

/**
 * The packets that are sent and not acknowledged: which are lost, and how many more may go. A packet is lost when a
 * later one has arrived and it is overdue (as in RACK, RFC 8985), which tolerates reordering and also detects a lost
 * retransmission.
 */
final class SendWindow {
    /** libutp drops what is further ahead. */
    static final int MAX_PACKETS = 1_000;

    private static final int SLOTS = 1_024;
    private static final long MILLI = 1_000_000;
    private static final long FIRST_TIMEOUT_NANOS = 1_000 * MILLI;
    private static final long MIN_TIMEOUT_NANOS = 500 * MILLI;
    private static final long MAX_TIMEOUT_NANOS = 8_000 * MILLI;
    private static final int DUPLICATE_ACKS = 3;

    static final class Segment {
        final UtpPacket.Type type;
        final long sequence;
        final ByteBuffer payload;
        private long sentNanos;
        private long order;
        private int transmissions;

        private Segment(UtpPacket.Type type, long sequence, ByteBuffer payload) {
            this.type = type;
            this.sequence = sequence;
            this.payload = payload;
        }
    }

    private final Ledbat congestion;
    private final @Nullable Segment[] slots = new Segment[SLOTS];

    /** In the order of their last transmission. */
    private final LinkedHashSet<Segment> flying = new LinkedHashSet<>();

    private final TreeSet<Segment> lost = new TreeSet<>(Comparator.comparingLong(segment -> segment.sequence));

    // Sequence numbers do not wrap here; only their lowest 16 bits travel.
    private long oldest;
    private long next;

    private long transmissions;
    private long latestArrived;
    private long latestAtCut;
    private long latestWhenFilled = -1;
    private int flyingBytes;
    private long peerWindow = Integer.MAX_VALUE;
    private int duplicateAcks;
    private int timeouts;
    private long timeoutFromNanos;
    private long roundTripNanos = -1;
    private long lastRoundTripNanos;
    private long leastRoundTripNanos = Long.MAX_VALUE;
    private long deviationNanos;

    /** The longest round trip of a packet that others overtook. It fades over some hundred samples, since a path may stop reordering. */
    private long overtakenNanos;

    SendWindow(int firstSequence, int packetBytes) {
        congestion = new Ledbat(packetBytes, MAX_PACKETS * packetBytes);
        oldest = firstSequence;
        next = firstSequence;
    }

    int nextSequence() {
        return (int) next & 0xffff;
    }

    boolean isEmpty() {
        return oldest == next;
    }

    /** Whether the peer can have meant this connection: it acknowledges nothing unsent, and nothing ancient. */
    boolean isPlausible(int ack) {
        int behind = (short) (next - 1 - ack);
        return behind >= 0 && behind <= 4 * SLOTS;
    }

    /** One packet may always fly, and so probes a closed window. */
    private boolean hasRoom(int bytes) {
        if (flyingBytes + bytes > congestion.windowBytes()) {
            latestWhenFilled = transmissions;
        }
        return flying.isEmpty() || flyingBytes + bytes <= Math.min(congestion.windowBytes(), peerWindow);
    }

    boolean takes(int bytes) {
        return lost.isEmpty() && next - oldest < MAX_PACKETS && hasRoom(bytes);
    }

    Segment add(UtpPacket.Type type, ByteBuffer payload, long nowNanos) {
        var segment = new Segment(type, next, payload);
        slots[slot(next++)] = segment;
        return transmit(segment, nowNanos);
    }

    /** The next lost packet, if it may go now. The first one after a cut of the window always may, since the reader waits for it. */
    @Nullable Segment repeat(long nowNanos) {
        return !lost.isEmpty()
                        && (transmissions == latestAtCut
                                || hasRoom(lost.first().payload.remaining()))
                ? transmit(lost.removeFirst(), nowNanos)
                : null;
    }

    private Segment transmit(Segment segment, long nowNanos) {
        if (flying.isEmpty()) {
            timeoutFromNanos = nowNanos;
        }
        segment.sentNanos = nowNanos;
        segment.order = ++transmissions;
        segment.transmissions++;
        flying.add(segment);
        flyingBytes += segment.payload.remaining();
        return segment;
    }

    /** Processes a packet with a plausible ack, and returns whether more bytes have arrived. */
    boolean acknowledge(UtpPacket packet, long nowNanos) {
        long ack = next - 1 - (short) (next - 1 - packet.ack());
        if (ack < oldest - 1) {
            return false; // It was overtaken, so its window is out of date too.
        }
        peerWindow = packet.window();
        boolean duplicate = ack < oldest
                && packet.type() == UtpPacket.Type.STATE
                && !packet.selective().hasRemaining();
        duplicateAcks = ack >= oldest ? 0 : duplicateAcks + (duplicate && !flying.isEmpty() ? 1 : 0);
        if (duplicate
                && duplicateAcks == DUPLICATE_ACKS
                && !flying.isEmpty()) { // This is for peers without selective acks.
            latestArrived = Math.max(latestArrived, flying.getFirst().order + 1);
        }
        boolean filled = latestWhenFilled >= latestArrived;
        long arrivedBefore = latestArrived;
        int bytes = 0;
        while (oldest <= ack) {
            bytes += arrived(oldest++, arrivedBefore, nowNanos);
        }
        ByteBuffer bits = packet.selective();
        for (int i = 0; i < 8 * bits.limit() && ack + 2 + i < next; i++) {
            if ((bits.get(i >> 3) >> (i & 7) & 1) != 0) {
                bytes += arrived(ack + 2 + i, arrivedBefore, nowNanos);
            }
        }
        if (latestArrived > arrivedBefore) {
            smooth();
        }
        if (packet.delayMicros() != 0) {
            congestion.measured(packet.delayMicros(), nowNanos);
        }
        if (bytes > 0) {
            congestion.acknowledged(bytes, filled, lastRoundTripNanos);
        }
        return bytes > 0;
    }

    private int arrived(long sequence, long arrivedBefore, long nowNanos) {
        Segment segment = slots[slot(sequence)];
        if (segment == null) {
            return 0;
        }
        slots[slot(sequence)] = null;
        if (flying.remove(segment)) {
            flyingBytes -= segment.payload.remaining();
        } else {
            lost.remove(segment);
        }
        timeouts = 0;
        timeoutFromNanos = nowNanos;
        long took = nowNanos - segment.sentNanos;
        // An ack that comes too soon after a retransmission is for the first transmission.
        if (segment.order > latestArrived && (segment.transmissions == 1 || took >= leastRoundTripNanos)) {
            latestArrived = segment.order;
            if (segment.transmissions == 1) {
                lastRoundTripNanos = took;
                leastRoundTripNanos = Math.min(leastRoundTripNanos, took);
            }
        } else if (segment.transmissions == 1 && segment.order < arrivedBefore) {
            overtakenNanos = Math.max(overtakenNanos, took);
        }
        return segment.payload.remaining();
    }

    private void smooth() {
        overtakenNanos -= overtakenNanos / 256;
        if (roundTripNanos < 0) {
            roundTripNanos = lastRoundTripNanos;
            deviationNanos = lastRoundTripNanos / 2;
        } else {
            deviationNanos += (Math.abs(roundTripNanos - lastRoundTripNanos) - deviationNanos) / 4;
            roundTripNanos += (lastRoundTripNanos - roundTripNanos) / 8;
        }
    }

    void findLosses(long nowNanos) {
        if (!flying.isEmpty() && nowNanos >= timeoutNanos()) {
            if (timeouts++ == 0) {
                congestion.timedOut();
            }
            latestAtCut = transmissions;
            lost.addAll(flying);
            flying.clear();
            flyingBytes = 0;
        }
        while (!flying.isEmpty() && nowNanos >= overdueNanos()) {
            Segment segment = flying.removeFirst();
            flyingBytes -= segment.payload.remaining();
            lost.add(segment);
            if (segment.order > latestAtCut) {
                latestAtCut = transmissions;
                congestion.lost();
            }
        }
    }

    long deadlineNanos() {
        return flying.isEmpty() ? Long.MAX_VALUE : Math.min(timeoutNanos(), overdueNanos());
    }

    private long timeoutNanos() {
        long first = roundTripNanos < 0
                ? FIRST_TIMEOUT_NANOS
                : Math.max(MIN_TIMEOUT_NANOS, roundTripNanos + 4 * deviationNanos);
        return timeoutFromNanos + new Backoff(first, MAX_TIMEOUT_NANOS).nanos(timeouts);
    }

    private long overdueNanos() {
        Segment first = flying.getFirst();
        long usual = Math.max(roundTripNanos, lastRoundTripNanos);
        long patience = Math.max(usual + 2 * deviationNanos, Math.max(usual, overtakenNanos) * 5 / 4);
        return first.order < latestArrived ? first.sentNanos + patience + MILLI : Long.MAX_VALUE;
    }

    private static int slot(long sequence) {
        return (int) sequence & (SLOTS - 1);
    }
}
