package shoal.verticles.torrent;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PeerAddress;
import shoal.core.bittorrent.PeerDecoder;
import shoal.core.bittorrent.PeerEncoder;
import shoal.core.bittorrent.PeerMessage;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.torrent.spi.ByteStream;
import shoal.verticles.torrent.spi.Hearsay;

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

    /** Some clients ask for all of the metadata at once. */
    private static final int MAX_UNSENT_BYTES = 16 << 20;

    /** Pieces wait for their turn, but other answers are queued at once. Beyond this they count against the bound that all wires share. */
    private static final int OWN_QUEUE_BYTES = 256 << 10;

    private static final int SHARED_QUEUE_BYTES = 32 << 20;

    /** What a waiting write costs beside its bytes. */
    private static final int WRITE_OVERHEAD = 256;

    /** One read may hold thousands of requests, each for up to 256 KiB. */
    private static final int MAX_OUTBOX_BYTES = 64 << 10;

    interface Owner {
        /** @throws MalformedException to close the wire */
        void heard(PeerWire wire, PeerMessage message);

        /** All messages of one read have been handled. */
        default void readEnded() {}
    }

    final ByteStream stream;
    /** Null if the peer called, or a tracker brought the two together. */
    final @Nullable Endpoint dialled;

    /** Null where the transport hides it. */
    final @Nullable PeerAddress remote;

    private final TorrentNetwork network;
    private final Context context;
    private final PeerDecoder decoder = new PeerDecoder();

    private final Promise<String> closed = Promise.promise();
    private final long openedNanos = StateMachineDriver.nowNanos();
    private ByteWriter outbox = new ByteWriter();
    private Owner owner;
    private boolean admitted;
    private boolean reading;
    private boolean malformed;
    private boolean hungUpOn;
    private long heardNanos = openedNanos;
    private long sentNanos = openedNanos;
    private long usedNanos = openedNanos;
    private long drainedNanos;
    private long unsentBytes;
    private long queuedBytes;

    PeerWire(TorrentNetwork network, ByteStream stream, @Nullable Endpoint dialled, Owner owner) {
        this.network = network;
        context = network.vertx.getOrCreateContext();
        remote = Hearsay.literal(stream.remote());
        this.stream = stream;
        this.dialled = dialled;
        this.owner = owner;
    }

    void start() {
        closed().onSuccess(_ -> network.queuedBytes -= queuedBytes);
        stream.onClose(why -> {
            hungUpOn = !isClosed();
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

    /** Whether it was closed for bytes that no honest peer sends. */
    boolean wasMalformed() {
        return malformed;
    }

    /** Whether the stream ended before this side closed it. */
    boolean wasHungUpOn() {
        return hungUpOn;
    }

    /** A forwarder on this machine makes any caller come from loopback. */
    boolean mayBeForwarded() {
        return dialled == null && remote != null && remote.isLoopback();
    }

    private void read(ByteBuffer bytes) {
        heardNanos = StateMachineDriver.nowNanos();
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
        } catch (RuntimeException fault) {
            network.log.fault(this, fault);
            close("was dropped after a fault"); // The rest of this read is lost.
        } finally {
            reading = false;
        }
        flush();
    }

    /** Messages of one turn of the event loop share a write. */
    void send(PeerMessage message) {
        if (outbox.size() == 0 && !reading) {
            context.runOnContext(_ -> flush());
        }
        if (PeerEncoder.write(message, outbox).size() >= MAX_OUTBOX_BYTES) {
            flush();
        }
    }

    /** Writes encoded messages after those that were sent before. The bytes must stay until the future completes. */
    Future<Void> write(ByteBuffer bytes) {
        flush();
        return transmit(bytes);
    }

    private void flush() {
        if (outbox.size() == 0) {
            return;
        }
        ByteBuffer bytes = outbox.asBuffer();
        outbox = new ByteWriter();
        int cost = bytes.remaining() + WRITE_OVERHEAD;
        if (queuedBytes + cost > OWN_QUEUE_BYTES && network.queuedBytes + cost > SHARED_QUEUE_BYTES) {
            close("asks and does not read");
        }
        countQueued(cost);
        transmit(bytes).onComplete(_ -> countQueued(-cost));
    }

    private void countQueued(int bytes) {
        if (!isClosed()) {
            queuedBytes += bytes;
            network.queuedBytes += bytes;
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
        sentNanos = StateMachineDriver.nowNanos();
        drainedNanos = unsentBytes == 0 ? sentNanos : drainedNanos;
        unsentBytes += size;
        return stream.write(bytes).andThen(_ -> {
            unsentBytes -= size;
            drainedNanos = StateMachineDriver.nowNanos();
        });
    }

    /** A piece has travelled, either way. */
    void used() {
        usedNanos = StateMachineDriver.nowNanos();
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
