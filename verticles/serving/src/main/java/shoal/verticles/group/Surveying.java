package shoal.verticles.group;

import io.vertx.core.Future;
import java.time.Duration;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.group.GroupCodec;
import shoal.codec.group.GroupMessage;
import shoal.codec.wire.StreamKind;
import shoal.verticles.mesh.Handshakes;
import shoal.verticles.peer.PeerConnection;

/** Tries out the way that a mesh would take between two nodes, before either fetches rows for it. */
final class Surveying {
    private static final Duration ANSWER = Duration.ofSeconds(2);

    private Surveying() {}

    static Future<GroupMessage> survey(Surroundings around, Contact other) {
        return around.peers()
                .connect(other)
                .compose(Surveying::portOf)
                .compose(port -> Blocking.run(
                        around.context(), "surveying", () -> new GroupMessage.Distance(Handshakes.fastest(port))));
    }

    private static Future<Endpoint> portOf(PeerConnection peer) {
        String host = Surroundings.hostOf(peer);
        return peer.ask(StreamKind.GROUP, GroupCodec.write(new GroupMessage.Knock()), ANSWER)
                .map(frame -> {
                    if (GroupCodec.read(frame) instanceof GroupMessage.Listening(int port)) {
                        return new Endpoint(host, port);
                    }
                    throw new MalformedException("it answered another question");
                });
    }

    static Future<GroupMessage> open(Surroundings around) {
        return Blocking.run(
                around.context(),
                "opening",
                () -> new GroupMessage.Listening(around.port().port()));
    }
}
