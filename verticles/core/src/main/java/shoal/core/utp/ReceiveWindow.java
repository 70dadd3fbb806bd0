package shoal.core.utp;

import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;

/** Puts arriving packets in order, within a window that grows with what the reader has taken. So a stranger gets little memory. */
final class ReceiveWindow {
    static final int FIRST_BYTES = 64 << 10;

    private static final int MAX_BYTES = 1 << 20;

    /** An extension has at most 255 bytes, and this one a multiple of 4. */
    private static final int MAX_AHEAD = 8 * 252;

    private final Consumer<ByteBuffer> reader;
    private final Map<Long, ByteBuffer> early = new HashMap<>();
    private final ArrayDeque<ByteBuffer> unread = new ArrayDeque<>();
    private long ack;
    private long finSequence = Long.MAX_VALUE;
    private int heldBytes;
    private long deliveredBytes;
    private boolean reading;

    /** @param ack the sequence number before the first packet */
    ReceiveWindow(int ack, Consumer<ByteBuffer> reader) {
        this.ack = ack;
        this.reader = reader;
    }

    int ack() {
        return (int) ack & 0xffff;
    }

    int freeBytes() {
        return (int) Math.max(0, Math.min(MAX_BYTES, FIRST_BYTES + deliveredBytes) - heldBytes);
    }

    /** Whether the peer has closed, and all before that was delivered. */
    boolean isFinished() {
        return ack >= finSequence && unread.isEmpty();
    }

    void startReading() {
        reading = true;
        while (!unread.isEmpty()) {
            heldBytes -= unread.getFirst().remaining();
            inOrder(unread.removeFirst());
        }
    }

    /** Takes DATA or FIN. A repeated packet, or one beyond the window, is dropped. */
    void take(UtpPacket packet) {
        int ahead = (short) (packet.sequence() - ack - 1);
        long sequence = ack + 1 + ahead;
        ByteBuffer payload = packet.payload();
        boolean passes = ahead == 0 && reading;
        if (ahead < 0
                || ahead > MAX_AHEAD
                || sequence > finSequence
                || early.containsKey(sequence)
                || !passes && payload.remaining() > freeBytes()) {
            return;
        }
        if (packet.type() == UtpPacket.Type.FIN) {
            finSequence = sequence;
        }
        ByteBuffer kept = passes
                ? payload
                : ByteBuffer.allocate(payload.remaining())
                        .put(payload.duplicate())
                        .flip();
        if (ahead > 0) {
            early.put(sequence, kept);
            heldBytes += kept.remaining();
            return;
        }
        ack++;
        inOrder(kept);
        while (ack < finSequence && early.remove(ack + 1) instanceof ByteBuffer next) {
            ack++;
            heldBytes -= next.remaining();
            inOrder(next);
        }
    }

    private void inOrder(ByteBuffer payload) {
        if (payload.hasRemaining() && reading) {
            deliveredBytes += payload.remaining();
            reader.accept(payload);
        } else if (payload.hasRemaining()) {
            heldBytes += payload.remaining();
            unread.add(payload);
        }
    }

    boolean hasGaps() {
        return !early.isEmpty() && ack < finSequence;
    }

    ByteBuffer selectiveAcks() {
        if (!hasGaps()) {
            return UtpPacket.EMPTY;
        }
        long furthest = Collections.max(early.keySet());
        var bits = new byte[4 * (int) Math.ceilDiv(furthest - ack - 1, 32)];
        for (long sequence : early.keySet()) {
            int bit = (int) (sequence - ack - 2);
            bits[bit >> 3] |= (byte) (1 << (bit & 7));
        }
        return ByteBuffer.wrap(bits);
    }
}
