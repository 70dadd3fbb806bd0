package shoal.verticles.torrent.webrtc;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.function.Consumer;

/**
 * A channel that sends only as far as its receiver allows, since SCTP alone would overflow the receiver's socket
 * (verticles/browser/peer/credit.js). A peer that grants no credit has no limit.
 */
final class CreditedChannel implements Rtc.Channel {
    private record Message(ByteBuffer[] parts, Promise<Void> taken) {}

    private final Rtc.Channel channel;

    /** Senders wait for their futures, which bounds this. */
    private final Queue<Message> waiting = new ArrayDeque<>();

    private long sent;
    private long credit = Long.MAX_VALUE;

    CreditedChannel(Rtc.Channel channel) {
        this.channel = channel;
    }

    /** @param bytes since the channel opened; no message begins beyond them */
    void allow(long bytes) {
        credit = bytes;
        flush();
    }

    @Override
    public void onMessage(Consumer<ByteBuffer> handler) {
        channel.onMessage(handler);
    }

    @Override
    public Future<Void> send(ByteBuffer... parts) {
        var message = new Message(parts, Promise.promise());
        waiting.add(message);
        flush();
        return message.taken.future();
    }

    private void flush() {
        while (sent < credit && !waiting.isEmpty()) {
            Message next = waiting.remove();
            for (ByteBuffer part : next.parts) {
                sent += part.remaining();
            }
            channel.send(next.parts).onComplete(next.taken);
        }
    }
}
