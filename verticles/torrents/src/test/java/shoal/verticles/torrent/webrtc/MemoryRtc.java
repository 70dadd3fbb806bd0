package shoal.verticles.torrent.webrtc;

import io.netty.channel.Channel;
import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import shoal.verticles.config.IceServers;

/** WebRTC without a network: each description is taken, and a test opens the connections and speaks on their channels. */
final class MemoryRtc implements Rtc {
    static final String SDP = "v=0\r\nm=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\n";
    static final String TAB_SDP = SDP + "a=x-shoal:1 " + "0".repeat(40) + " " + "1".repeat(40) + "\r\n";

    final List<Pair> connections = new ArrayList<>();

    @Override
    public Connection connect(List<IceServers.Server> servers, boolean relayOnly, Listener listener) {
        connections.add(new Pair(listener));
        return connections.getLast();
    }

    @Override
    public Future<Void> close() {
        return Future.succeededFuture();
    }

    static final class Pair implements Connection {
        final Listener listener;
        final Pipe control = new Pipe();
        String remoteSdp = "";

        Pair(Listener listener) {
            this.listener = listener;
        }

        @Override
        public Future<String> offer() {
            return Future.succeededFuture(SDP);
        }

        @Override
        public Future<String> answer(String offer) {
            return accept(offer).map(SDP);
        }

        @Override
        public Future<Void> accept(String answer) {
            remoteSdp = answer;
            return Future.succeededFuture();
        }

        @Override
        public Channel wire() {
            return new Pipe();
        }

        @Override
        public Channel agreed(String label, int id, boolean binary) {
            return binary ? new Pipe() : control;
        }

        @Override
        public Future<Relayed> relayed() {
            return Future.succeededFuture(new Relayed(false, Map.of()));
        }

        @Override
        public void close() {}
    }

    static final class Pipe implements Channel {
        Consumer<ByteBuffer> reader = _ -> {};

        @Override
        public void onMessage(Consumer<ByteBuffer> handler) {
            reader = handler;
        }

        @Override
        public Future<Void> send(ByteBuffer... parts) {
            return Future.succeededFuture();
        }
    }
}
