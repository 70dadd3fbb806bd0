package shoal.verticles.client;

import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.LivenessFrame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.QuicEndpoint;

/** The client by which a machine's owner commands the node on it. */
public final class NodeAdminClient {
    private static final Duration TIMEOUT = Duration.ofHours(24);

    private NodeAdminClient() {}

    /**
     * Sends a node to rest, or back to work; blocks until its work is handed over, or the node says that no other node takes it.
     *
     * @param identity the node's own, where its store is at hand
     * @throws PeerRefusedException if it does not answer, or takes this from its owner alone
     */
    public static LivenessFrame.Rested rest(
            Environment environment,
            Endpoint node,
            boolean rest,
            Identity identity,
            @Nullable ClusterSecret secret,
            String software) {
        Vertx vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1));
        try {
            QuicEndpoint endpoint = BlockingWait.await(QuicEndpoint.open(
                    vertx,
                    identity,
                    QuicEndpoint.Settings.ofClient(environment.localSecret(), secret, software, null)));
            Frame answer = BlockingWait.await(endpoint.connect(node)
                    .compose(peer -> peer.ask(StreamKind.WATCH, new LivenessFrame.Rest(rest), TIMEOUT)));
            BlockingWait.await(endpoint.close());
            if (answer instanceof LivenessFrame.Rested rested) {
                return rested;
            }
            throw new PeerRefusedException(ErrorCode.MALFORMED, node + " answered with " + answer.type() + ".");
        } finally {
            BlockingWait.await(vertx.close());
        }
    }
}
