package shoal.verticles.group;

import io.vertx.core.Future;
import java.io.IOException;
import java.time.Duration;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.group.GroupCodec;
import shoal.codec.group.GroupMessage;
import shoal.codec.wire.StreamKind;
import shoal.verticles.mesh.Handshakes;
import shoal.verticles.mesh.LinkSpeed;
import shoal.verticles.peer.PeerConnection;

/** Tries out the way that a mesh would take between two nodes, before either fetches rows for it. */
final class Surveying {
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
        if (!(answer instanceof GroupMessage.Opened(int port, int megabits))) {
            throw new MalformedException("it answered another question");
        }
        var address = new Endpoint(host, port);
        return new GroupMessage.Distance(Handshakes.median(address), LinkSpeed.towards(address), megabits);
    }

    static Future<GroupMessage> open(Surroundings around, PeerConnection caller) {
        Endpoint from = caller.remote();
        return Blocking.run(
                around.context(),
                "opening",
                () -> new GroupMessage.Opened(around.port().port(), LinkSpeed.towards(from)));
    }
}
