package shoal.verticles.torrent;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.bittorrent.PeerDecoder;
import shoal.codec.bittorrent.PeerEncoder;
import shoal.codec.bittorrent.PeerMessage;
import shoal.verticles.driver.MachineDriver;
import shoal.verticles.torrent.spi.ByteStream;

/** One connection of the peer wire: messages both ways, keep-alives and timeouts. Its owner interprets the messages. */
final class PeerWire {
    private static final long SECOND = 1_000_000_000L;
    private static final long HANDSHAKE_NANOS = 20 * SECOND;
    private static final long KEEP_ALIVE_NANOS = 50 * SECOND;
    /** Clients send a keep-alive every two minutes (BEP 3). */
    private static final long SILENCE_NANOS = 150 * SECOND;

    private static final long UNREAD_NANOS = 60 * SECOND;
    private static final long IDLE_NANOS = 30 * SECOND;
    /** A tab may be taking pieces on its other channels, which this wire does not see. */
    private static final long TAB_IDLE_NANOS = 1800 * SECOND;

    private static final int MAX_UNSENT_BYTES = 16 << 20;

    interface Owner {
        /** @throws MalformedException to close the wire */
        void heard(PeerWire wire, PeerMessage message);

        /** All messages of one read have been handled. */
        default void readEnded() {}
    }

    final ByteStream stream;
    /** Null if the peer called, or a tracker brought the two together. */
    final @Nullable Endpoint dialled;

    private final Context context;
    private final PeerDecoder decoder = new PeerDecoder();
    private final List<PeerMessage> outbox = new ArrayList<>();
    private final Promise<String> closed = Promise.promise();
    private final long openedNanos = MachineDriver.nowNanos();
    private Owner owner;
    private boolean admitted;
    private boolean reading;
    private boolean malformed;
    private boolean endedByPeer;
    private long heardNanos = openedNanos;
    private long sentNanos = openedNanos;
    private long usedNanos = openedNanos;
    private long drainedNanos;
    private long unsentBytes;

    PeerWire(Context context, ByteStream stream, @Nullable Endpoint dialled, Owner owner) {
        this.context = context;
        this.stream = stream;
        this.dialled = dialled;
        this.owner = owner;
    }

    void start() {
        stream.onClose(why -> {
            endedByPeer |= !isClosed();
            closed.tryComplete(why);
        });
        stream.onBytes(this::read);
    }

    /** The handshake is accepted, and the peer's session owns the wire from now on. */
    void handTo(Owner next) {
        owner = next;
        admitted = true;
    }

    boolean isAdmitted() {
        return admitted;
    }

    /** Completes with the reason. */
    Future<String> closed() {
        return closed.future();
    }

    boolean isClosed() {
        return closed.future().isComplete();
    }

    /** Whether the stream ended before this side closed it. */
    boolean wasEndedByPeer() {
        return endedByPeer;
    }

    /** Whether it was closed for bytes that no honest peer sends. */
    boolean wasMalformed() {
        return malformed;
    }

    private void read(ByteBuffer bytes) {
        heardNanos = MachineDriver.nowNanos();
        reading = true;
        try {
            decoder.feed(bytes, message -> {
                if (!isClosed()) {
                    owner.heard(this, message);
                }
            });
            if (!isClosed()) {
                owner.readEnded();
            }
        } catch (MalformedException wrong) {
            malformed = true;
            close(String.valueOf(wrong.getMessage()));
        } finally {
            reading = false;
        }
        flush();
    }

    /** Messages of one turn of the event loop share a write. */
    void send(PeerMessage message) {
        if (outbox.isEmpty() && !reading) {
            context.runOnContext(_ -> flush());
        }
        outbox.add(message);
    }

    /** Writes encoded messages after those that were sent before. The bytes must stay until the future completes. */
    Future<Void> write(ByteBuffer bytes) {
        flush();
        return transmit(bytes);
    }

    private void flush() {
        if (!outbox.isEmpty()) {
            ByteBuffer bytes = PeerEncoder.encode(outbox);
            outbox.clear();
            transmit(bytes);
        }
    }

    private Future<Void> transmit(ByteBuffer bytes) {
        int size = bytes.remaining();
        if (unsentBytes + size > MAX_UNSENT_BYTES) {
            close("asks and does not read");
        }
        if (isClosed()) {
            return Future.failedFuture("the connection is closed");
        }
        sentNanos = MachineDriver.nowNanos();
        drainedNanos = unsentBytes == 0 ? sentNanos : drainedNanos;
        unsentBytes += size;
        return stream.write(bytes).andThen(_ -> {
            unsentBytes -= size;
            drainedNanos = MachineDriver.nowNanos();
        });
    }

    /** A piece has travelled, either way. */
    void used() {
        usedNanos = MachineDriver.nowNanos();
    }

    boolean isIdle(long nowNanos) {
        return nowNanos - usedNanos > (stream.transport() == ByteStream.Transport.WEBRTC ? TAB_IDLE_NANOS : IDLE_NANOS);
    }

    void tick(long nowNanos) {
        if (!admitted && nowNanos - openedNanos > HANDSHAKE_NANOS) {
            close("sent no handshake");
        } else if (nowNanos - heardNanos > SILENCE_NANOS) {
            close("has fallen silent");
        } else if (unsentBytes > 0 && nowNanos - drainedNanos > UNREAD_NANOS) {
            close("asks and does not read");
        } else if (nowNanos - sentNanos > KEEP_ALIVE_NANOS) {
            send(PeerMessage.Signal.KEEP_ALIVE);
        }
    }

    void close(String why) {
        if (closed.tryComplete(why)) {
            stream.close(why);
        }
    }

    @Override
    public String toString() {
        Endpoint address = dialled != null ? dialled : stream.remote();
        return switch (stream.transport()) {
            case TCP -> String.valueOf(address);
            case UTP -> address + " by uTP";
            case WEBRTC -> address == null ? "a WebRTC peer" : address + " by WebRTC";
        };
    }
}
