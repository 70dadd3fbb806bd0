package shoal.core.utp;

import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.random.RandomGenerator;
import shoal.codec.base.StateMachine;

/**
 * One uTP connection (BEP 29). It sends only on a tick, and wants one at once whenever there is something to send; so a driver that ticks
 * after a batch of datagrams or writes gets one ack and full packets. Unlike other machines it holds the bytes, since it must repeat them.
 */
public final class UtpConnection implements StateMachine<UtpConnection.Input, UtpConnection.Effect> {
    private static final long SECOND = 1_000_000_000L;
    private static final long CONNECT_NANOS = 6 * SECOND;
    private static final long UNANSWERED_NANOS = 30 * SECOND;
    private static final long LINGER_NANOS = 5 * SECOND;

    /** libtorrent sends no keep-alives of uTP's, only those of the peer wire. */
    private static final long SILENCE_NANOS = 300 * SECOND;

    /** Home routers forget a UDP flow after 30 seconds. */
    private static final long KEEP_ALIVE_NANOS = 25 * SECOND;

    /** The path's MTU is not probed. These sizes pass the usual tunnels: 1400 bytes with IPv4's headers, and IPv6's minimum of 1280. */
    private static final int PAYLOAD_V4 = 1_352;

    private static final int PAYLOAD_V6 = 1_212;

    public sealed interface Input {}

    public record Tick() implements Input {}

    /** The packet's buffers must stay valid until the effects are carried out. */
    public record Received(UtpPacket packet) implements Input {}

    /** The bytes must stay as they are until {@link Taken} or {@link Closed}. */
    public record Write(ByteBuffer bytes) implements Input {}

    /** Bytes are delivered from now on. */
    public record Read() implements Input {}

    /** Drops the writes that are not taken. Those that are get a few seconds to arrive. */
    public record Close(String reason) implements Input {}

    public sealed interface Effect {}

    public record Send(UtpPacket packet) implements Effect {}

    /** The peer has shown that it receives at its address. */
    public record Connected() implements Effect {}

    public record Deliver(ByteBuffer bytes) implements Effect {}

    /** The oldest write has been copied into packets. */
    public record Taken() implements Effect {}

    /** Nothing is delivered or taken any more. */
    public record Closed(String reason) implements Effect {}

    /** The machine needs no more input. */
    public record Ended() implements Effect {}

    private enum State {
        DIALLING,
        ACCEPTING,
        OPEN,
        CLOSING,
        ENDED
    }

    private final int receiveId;
    private final int sendId;
    private final int payloadBytes;
    private final SendWindow outgoing;
    private final ArrayDeque<ByteBuffer> writes = new ArrayDeque<>();
    private final List<Effect> effects = new ArrayList<>();
    private ReceiveWindow incoming;
    private State state;
    private long queuedBytes;
    private int delayMicros;
    private boolean owesAck;
    private boolean sentFin;
    private boolean started;
    private long dueNanos;
    private long stateSinceNanos;
    private long heardNanos;
    private long waitingSinceNanos;
    private long sentNanos;

    private UtpConnection(State state, int receiveId, int sendId, int ack, boolean v6, RandomGenerator random) {
        this.state = state;
        this.receiveId = receiveId & 0xffff;
        this.sendId = sendId;
        payloadBytes = v6 ? PAYLOAD_V6 : PAYLOAD_V4;
        outgoing = new SendWindow(random.nextInt(1 << 16), payloadBytes);
        incoming = receiveWindow(ack);
    }

    /** The first tick sends the SYN. @param receiveId one that no other connection to this peer has */
    public static UtpConnection dial(int receiveId, boolean v6, RandomGenerator random) {
        return new UtpConnection(State.DIALLING, receiveId, receiveId + 1, 0, v6, random);
    }

    /** The SYN must also be fed to it. @param random must be unpredictable, since the first sequence number proves the peer's address */
    public static UtpConnection accept(UtpPacket syn, boolean v6, RandomGenerator random) {
        return new UtpConnection(
                State.ACCEPTING, syn.connectionId() + 1, syn.connectionId(), syn.sequence(), v6, random);
    }

    private ReceiveWindow receiveWindow(int ack) {
        return new ReceiveWindow(ack, bytes -> {
            if (state == State.OPEN) {
                effects.add(new Deliver(bytes));
            }
        });
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        if (state == State.ENDED) {
            return effects;
        }
        if (!started) {
            started = true;
            stateSinceNanos = nowNanos;
            heardNanos = nowNanos;
        }
        dueNanos = Math.min(dueNanos, nowNanos);
        switch (input) {
            case Tick _ -> tick(nowNanos);
            case Received(UtpPacket packet) -> receive(packet, nowNanos);
            case Write(ByteBuffer bytes) -> {
                if (state != State.CLOSING) {
                    writes.add(bytes.duplicate());
                    queuedBytes += bytes.remaining();
                }
            }
            case Read _ -> {
                owesAck |= incoming.freeBytes() < ReceiveWindow.FIRST_BYTES;
                incoming.startReading();
            }
            case Close(String reason) -> close(reason, nowNanos);
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return state == State.ENDED ? Long.MAX_VALUE : dueNanos;
    }

    private void receive(UtpPacket packet, long nowNanos) {
        if (packet.type() == UtpPacket.Type.RESET) {
            // A reset names the packet that caused it, and an ack carries the next sequence number.
            if (outgoing.isPlausible(packet.ack()) || packet.ack() == outgoing.nextSequence()) {
                end(state == State.DIALLING ? "refuses uTP" : "reset the connection");
            }
            return;
        }
        if (packet.type() == UtpPacket.Type.SYN) {
            if (state == State.ACCEPTING) {
                owesAck = true;
                delayMicros = micros(nowNanos) - packet.sentMicros();
            }
            return;
        }
        if (!(state == State.OPEN || state == State.CLOSING ? outgoing.isPlausible(packet.ack()) : open(packet))) {
            return;
        }
        heardNanos = nowNanos;
        delayMicros = micros(nowNanos) - packet.sentMicros();
        // Keep-alives do not count here, since a path may pass small packets and drop full ones.
        if (outgoing.acknowledge(packet, nowNanos) || packet.window() < payloadBytes) {
            waitingSinceNanos = nowNanos;
        }
        if (packet.type() != UtpPacket.Type.STATE) {
            owesAck = true;
            incoming.take(packet);
        }
    }

    private boolean open(UtpPacket packet) {
        if ((packet.ack() + 1 & 0xffff) != outgoing.nextSequence()
                || state == State.DIALLING && packet.type() != UtpPacket.Type.STATE) {
            return false;
        }
        if (state == State.DIALLING) {
            incoming = receiveWindow(packet.sequence() - 1);
            owesAck = true;
        }
        state = State.OPEN;
        effects.add(new Connected());
        return true;
    }

    private void close(String reason, long nowNanos) {
        if (state == State.OPEN) {
            state = State.CLOSING;
            stateSinceNanos = nowNanos;
            writes.clear();
            incoming.startReading();
            effects.add(new Closed(reason));
        } else if (state != State.CLOSING) {
            end(reason);
        }
    }

    private void tick(long nowNanos) {
        if (outgoing.isEmpty()) {
            waitingSinceNanos = nowNanos;
        }
        if (nowNanos >= giveUpNanos()) {
            end(state == State.DIALLING ? "does not answer by uTP" : "stopped answering");
            return;
        }
        if (state == State.DIALLING && outgoing.isEmpty()) {
            send(outgoing.add(UtpPacket.Type.SYN, UtpPacket.EMPTY, nowNanos), nowNanos);
        }
        outgoing.findLosses(nowNanos);
        while (outgoing.repeat(nowNanos) instanceof SendWindow.Segment again) {
            send(again, nowNanos);
        }
        if (state == State.OPEN) {
            sendWrites(nowNanos);
        } else if (state == State.CLOSING && !sentFin && outgoing.takes(0)) {
            sentFin = true;
            send(outgoing.add(UtpPacket.Type.FIN, UtpPacket.EMPTY, nowNanos), nowNanos);
        }
        long keepAliveNanos = state == State.OPEN ? sentNanos + KEEP_ALIVE_NANOS : Long.MAX_VALUE;
        if (owesAck || nowNanos >= keepAliveNanos) {
            owesAck = false;
            send(UtpPacket.Type.STATE, outgoing.nextSequence(), incoming.selectiveAcks(), UtpPacket.EMPTY, nowNanos);
        }
        if (incoming.isFinished() || sentFin && outgoing.isEmpty()) {
            end("closed the connection");
        }
        dueNanos = Math.min(
                Math.min(giveUpNanos(), outgoing.deadlineNanos()),
                state == State.OPEN ? sentNanos + KEEP_ALIVE_NANOS : Long.MAX_VALUE);
    }

    private long giveUpNanos() {
        return switch (state) {
            case DIALLING, ACCEPTING -> stateSinceNanos + CONNECT_NANOS;
            case OPEN -> outgoing.isEmpty() ? heardNanos + SILENCE_NANOS : waitingSinceNanos + UNANSWERED_NANOS;
            case CLOSING, ENDED -> stateSinceNanos + LINGER_NANOS;
        };
    }

    private void sendWrites(long nowNanos) {
        while (!writes.isEmpty() && outgoing.takes((int) Math.min(queuedBytes, payloadBytes))) {
            ByteBuffer payload = ByteBuffer.allocate((int) Math.min(queuedBytes, payloadBytes));
            queuedBytes -= payload.capacity();
            while (!writes.isEmpty()
                    && (payload.hasRemaining() || !writes.getFirst().hasRemaining())) {
                ByteBuffer first = writes.getFirst();
                int count = Math.min(payload.remaining(), first.remaining());
                first.get(payload.array(), payload.position(), count);
                payload.position(payload.position() + count);
                if (!first.hasRemaining()) {
                    writes.removeFirst();
                    effects.add(new Taken());
                }
            }
            if (payload.capacity() > 0) {
                send(outgoing.add(UtpPacket.Type.DATA, payload.flip(), nowNanos), nowNanos);
            }
        }
    }

    /** Data carries the plain ack. Selective ones go in a packet of their own, so that no packet outgrows the path. */
    private void send(SendWindow.Segment segment, long nowNanos) {
        owesAck &= incoming.hasGaps();
        send(segment.type, (int) segment.sequence, UtpPacket.EMPTY, segment.payload, nowNanos);
    }

    private void send(UtpPacket.Type type, int sequence, ByteBuffer selective, ByteBuffer payload, long nowNanos) {
        sentNanos = nowNanos;
        int id = type == UtpPacket.Type.SYN ? receiveId : sendId;
        effects.add(new Send(new UtpPacket(
                type,
                id,
                micros(nowNanos),
                delayMicros,
                incoming.freeBytes(),
                sequence,
                incoming.ack(),
                selective,
                payload)));
    }

    private void end(String reason) {
        if (state != State.CLOSING) {
            effects.add(new Closed(reason));
        }
        state = State.ENDED;
        writes.clear();
        effects.add(new Ended());
    }

    private static int micros(long nanos) {
        return (int) (nanos / 1_000);
    }
}
