package shoal.verticles.torrent.webrtc;

import dev.onvoid.webrtc.RTCDataChannel;
import dev.onvoid.webrtc.RTCDataChannelBuffer;
import dev.onvoid.webrtc.RTCDataChannelObserver;
import dev.onvoid.webrtc.RTCDataChannelState;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** One data channel of webrtc-java, with flow control. What is sent before it opens waits for that. */
final class NativeChannel implements Rtc.Channel, RTCDataChannelObserver {
    /** A larger buffer was no faster, and at 16 MiB the library closes the channel without notifying either end. */
    private static final int BUFFER = 1 << 20;

    /** The library cannot be told to stop receiving, so this bounds what waits for the event loop. */
    private static final long MAX_UNREAD = 32 << 20;

    /** The same before anything reads the channel, which a peer can put off until the connection is given up. */
    private static final long MAX_EARLY = 1 << 20;

    /** What a waiting message costs beside its bytes. */
    private static final int OVERHEAD = 128;

    private static final int MAX_WAITING_SENDS = 16_384;

    /** A full buffer is polled about as often as a quarter of it drains. */
    private static final long MIN_POLL_MILLIS = 2;

    private static final long MAX_POLL_MILLIS = 64;

    enum Kind {
        STREAM,
        BINARY,
        TEXT
    }

    private record Message(List<ByteBuffer> parts, Promise<Void> taken) {}

    private final NativeRtc rtc;
    private final Kind kind;
    private final Runnable opened;
    private final Consumer<String> broken;
    private final Queue<Message> outgoing = new ConcurrentLinkedQueue<>();
    private final Queue<ByteBuffer> incoming = new ConcurrentLinkedQueue<>();
    private final AtomicBoolean pumpIsDue = new AtomicBoolean();
    private final AtomicBoolean deliveryIsDue = new AtomicBoolean();
    private final AtomicLong unread = new AtomicLong();
    private volatile @Nullable RTCDataChannel channel;

    private volatile long maxUnread = MAX_EARLY;
    private volatile boolean overrun;

    // These belong to the verticle's context.
    private @Nullable Consumer<ByteBuffer> handler;
    private int waitingSends;

    // These belong to the library's calling thread.
    private boolean isOpen;
    private boolean isClosed;
    private long pollMillis = MIN_POLL_MILLIS;

    /** An upper bound of what the library holds, which saves asking it before each message. */
    private long buffered;

    NativeChannel(NativeRtc rtc, Kind kind, Runnable opened, Consumer<String> broken) {
        this.rtc = rtc;
        this.kind = kind;
        this.opened = opened;
        this.broken = broken;
    }

    void attach(RTCDataChannel made) {
        channel = made;
        made.registerObserver(this);
        onStateChange();
    }

    @Override
    public void onStateChange() {
        rtc.call(() -> {
            RTCDataChannel attached = channel;
            if (isClosed || attached == null) {
                return;
            }
            RTCDataChannelState state = attached.getState();
            if (state == RTCDataChannelState.OPEN && !isOpen) {
                isOpen = true;
                rtc.tell(opened);
                pump();
            } else if (state == RTCDataChannelState.CLOSING || state == RTCDataChannelState.CLOSED) {
                rtc.tell(() -> broken.accept("it left"));
            }
        });
    }

    @Override
    public void onMessage(RTCDataChannelBuffer message) {
        int cost = OVERHEAD + message.data.remaining();
        long before = unread.getAndAdd(cost);
        if (overrun || before + cost > maxUnread) {
            if (!overrun) {
                overrun = true;
                rtc.tell(() -> broken.accept("it sends faster than this machine reads"));
            }
            return;
        }
        incoming.add(
                ByteBuffer.allocate(message.data.remaining()).put(message.data).flip());
        if (deliveryIsDue.compareAndSet(false, true)) {
            rtc.tell(this::deliver);
        }
    }

    @Override
    public void onMessage(Consumer<ByteBuffer> taker) {
        handler = taker;
        maxUnread = MAX_UNREAD;
        deliver();
    }

    private void deliver() {
        deliveryIsDue.set(false);
        for (ByteBuffer next; handler != null && (next = incoming.poll()) != null; ) {
            unread.addAndGet(-OVERHEAD - next.remaining());
            handler.accept(next);
        }
    }

    @Override
    public Future<Void> send(ByteBuffer... parts) {
        if (waitingSends == MAX_WAITING_SENDS) {
            rtc.tell(() -> broken.accept("it does not read what it asks for"));
            return Future.failedFuture("the channel is full");
        }
        waitingSends++;
        Promise<Void> taken = Promise.promise();
        outgoing.add(new Message(Stream.of(parts).map(ByteBuffer::duplicate).toList(), taken));
        schedulePump();
        return taken.future();
    }

    /** The library never calls this, so a full buffer is polled. */
    @Override
    public void onBufferedAmountChange(long sent) {}

    private void schedulePump() {
        if (pumpIsDue.compareAndSet(false, true)) {
            rtc.call(this::pump);
        }
    }

    /** Futures settle only from here, so no caller reuses a buffer that this thread still reads. */
    private void pump() {
        pumpIsDue.set(false);
        RTCDataChannel attached = channel;
        var done = new ArrayList<Message>();
        int sent = 0;
        while (isOpen && !isClosed && attached != null && !outgoing.isEmpty() && hasRoom(attached)) {
            ByteBuffer message = nextMessage(done);
            buffered += message.capacity();
            sent += message.capacity();
            try {
                attached.send(new RTCDataChannelBuffer(message, kind != Kind.TEXT));
            } catch (Exception refused) {
                rtc.tell(() -> broken.accept("its channel takes nothing: " + refused.getMessage()));
                break;
            }
        }
        if (isOpen && !isClosed && !outgoing.isEmpty() && pumpIsDue.compareAndSet(false, true)) {
            pollMillis =
                    Math.clamp(sent >= BUFFER / 4 ? pollMillis / 2 : pollMillis * 2, MIN_POLL_MILLIS, MAX_POLL_MILLIS);
            rtc.callLater(pollMillis, this::pump);
        }
        boolean failed = isClosed;
        for (Message left; failed && (left = outgoing.poll()) != null; ) {
            done.add(left);
        }
        if (!done.isEmpty()) {
            rtc.tell(() -> settle(done, failed));
        }
    }

    private void settle(List<Message> messages, boolean failed) {
        waitingSends -= messages.size();
        for (Message message : messages) {
            if (failed) {
                message.taken.fail("the channel is closed");
            } else {
                message.taken.complete();
            }
        }
    }

    private boolean hasRoom(RTCDataChannel attached) {
        if (buffered + Rtc.CHUNK > BUFFER) {
            buffered = attached.getBufferedAmount();
        }
        return buffered + Rtc.CHUNK <= BUFFER;
    }

    /** A stream's writes are joined and cut to chunks, since each message has a cost of its own. */
    private ByteBuffer nextMessage(List<Message> done) {
        ByteBuffer into = rtc.staging.clear().limit(kind == Kind.STREAM ? Rtc.CHUNK : rtc.staging.capacity());
        for (Message next; into.hasRemaining() && (next = outgoing.peek()) != null; ) {
            for (ByteBuffer part : next.parts) {
                int size = Math.min(part.remaining(), into.remaining());
                into.put(part.slice(part.position(), size));
                part.position(part.position() + size);
            }
            if (kind != Kind.STREAM || next.parts.stream().noneMatch(ByteBuffer::hasRemaining)) {
                done.add(outgoing.remove());
            }
            if (kind != Kind.STREAM) {
                break;
            }
        }
        return into.slice(0, into.position());
    }

    /** Runs on the library's calling thread, before the connection closes. */
    void close() {
        isClosed = true;
        pump();
        RTCDataChannel attached = channel;
        if (attached != null) {
            attached.unregisterObserver();
            attached.close();
        }
    }

    /** Runs on the library's calling thread, after the connection has closed. */
    void dispose() {
        RTCDataChannel attached = channel;
        channel = null;
        if (attached != null) {
            attached.unregisterObserver(); // It may have come while the connection closed.
            attached.dispose();
        }
    }
}
