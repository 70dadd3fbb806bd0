package shoal.verticles.group;

import io.vertx.core.Future;
import java.io.IOException;
import java.time.Duration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.group.GroupCodec;
import shoal.codec.group.GroupMessage;
import shoal.codec.wire.StreamKind;
import shoal.verticles.mesh.Handshakes;
import shoal.verticles.mesh.LinkSpeed;
import shoal.verticles.mesh.MeshPort;
import shoal.verticles.peer.PeerConnection;

/** Tries out the way that a mesh would take between two nodes, before either fetches rows for it. */
final class Surveying {
    private static final Logger LOG = LoggerFactory.getLogger(Surveying.class);
    private static final Duration ANSWER = Duration.ofSeconds(2);

    private Surveying() {}

    static Future<GroupMessage> survey(Surroundings around, Contact other) {
        return around.peers().connect(other).compose(peer -> {
            String host = Surroundings.hostOf(peer);
            return peer.ask(StreamKind.GROUP, GroupCodec.write(new GroupMessage.Knock()), ANSWER)
                    .compose(frame ->
                            Blocking.run(around.context(), "surveying", () -> time(host, GroupCodec.read(frame))));
        });
    }

    private static GroupMessage time(String host, GroupMessage answer) throws IOException {
        GroupMessage.Opened opened = opened(answer);
        var address = new Endpoint(host, opened.port());
        return new GroupMessage.Distance(Handshakes.median(address), LinkSpeed.towards(address), opened.megabits());
    }

    private static GroupMessage.Opened opened(GroupMessage answer) {
        if (answer instanceof GroupMessage.Opened opened) {
            return opened;
        }
        throw new MalformedException("it answered another question");
    }

    static Future<GroupMessage> gauge(Surroundings around, Contact other) {
        return around.peers().connect(other).compose(peer -> {
            String host = Surroundings.hostOf(peer);
            Hash256 key = Surroundings.newKey();
            return peer.ask(StreamKind.GROUP, GroupCodec.write(new GroupMessage.Expect(key)), ANSWER)
                    .map(frame ->
                            new Endpoint(host, opened(GroupCodec.read(frame)).port()))
                    .compose(address -> Blocking.run(
                            around.context(),
                            "gauging",
                            () -> new GroupMessage.Rate(
                                    around.port().seat(key, 0).sendBursts(address))));
        });
    }

    static Future<GroupMessage> expect(Surroundings around, PeerConnection caller, Hash256 key) {
        return open(around, caller).onSuccess(_ -> {
            MeshPort.Seat seat = around.port().seat(key, 1);
            Blocking.run(around.context(), "gauged", () -> {
                        seat.confirmBursts();
                        return seat;
                    })
                    .onFailure(failure -> LOG.debug("the link to a node was not measured: {}", failure.toString()));
        });
    }

    static Future<GroupMessage> open(Surroundings around, PeerConnection caller) {
        Endpoint from = caller.remote();
        return Blocking.run(
                around.context(),
                "opening",
                () -> new GroupMessage.Opened(around.port().port(), LinkSpeed.towards(from)));
    }
}
