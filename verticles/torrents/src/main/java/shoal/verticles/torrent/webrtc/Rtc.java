package shoal.verticles.torrent.webrtc;

import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import shoal.verticles.config.IceServers;

/** What this package needs of a WebRTC library. No method blocks, and every callback comes on the caller's context. */
interface Rtc {
    /** Messages of 16 to 64 KiB were the fastest, and browsers refuse one over 256 KiB. */
    int CHUNK = 64 << 10;

    Connection connect(List<IceServers.Server> servers, boolean relayOnly, Listener listener);

    /** Ends the library's threads, once all connections are closed. */
    Future<Void> close();

    interface Listener {
        /** The channel that the offerer has made is open. */
        void opened();

        void broken(String reason);

        void refusedBy(String turnServer);
    }

    /** Offers and answers hold all candidates, since trackers pass no single ones on. */
    interface Connection {
        Future<String> offer();

        Future<String> answer(String offer);

        Future<Void> accept(String answer);

        /** The offerer's channel, a stream of bytes: what is sent may be cut and joined. */
        Channel wire();

        /** A channel that both ends make under the same id, before either takes the other's description. */
        Channel agreed(String label, int id, boolean binary);

        Future<Relayed> relayed();

        void close();
    }

    /** @param bytesByPair sent and received, for each candidate pair with a relay at either end */
    record Relayed(boolean now, Map<String, Long> bytesByPair) {}

    interface Channel {
        /** Messages are held back until this is called. */
        void onMessage(Consumer<ByteBuffer> handler);

        /** Sends the parts as one message. They must stay as they are until the library has taken them, when the future completes. */
        Future<Void> send(ByteBuffer... parts);
    }
}
