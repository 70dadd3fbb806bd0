package shoal.verticles.client;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.SamplingValues;
import shoal.codec.wire.StageEntry;
import shoal.codec.wire.StopReason;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.QuicEndpoint;

/** Asks a coordinator to go on with a text, and hears it token by token. */
public final class GenerateClient implements AutoCloseable {

    private final Vertx vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1));
    private final QuicEndpoint endpoint;
    private boolean wantsReceipts;

    /** @param secret of the coordinator's cluster, or null if it has none */
    public GenerateClient(Environment environment, @Nullable ClusterSecret secret, String software) {
        endpoint = BlockingWait.await(QuicEndpoint.open(
                vertx,
                Identity.create(),
                QuicEndpoint.Settings.ofClient(environment.localSecret(), secret, software, null)));
    }

    /**
     * A whole answer.
     *
     * @param pieces what came with each token
     * @param receipt as JSON; null unless it was asked for
     * @param exact false if machines that compute other bits took part
     */
    public record Answer(
            List<Integer> promptTokens,
            List<StageEntry> stages,
            List<Integer> tokens,
            List<GenerationFrame.GeneratedToken> pieces,
            String text,
            StopReason stopped,
            long firstTokenMicros,
            long totalMicros,
            @Nullable String receipt,
            boolean exact) {
        /** Tokens behind the first, per second; 0 for less than two. */
        public double tokensPerSecond() {
            long micros = totalMicros - firstTokenMicros;
            return tokens.size() < 2 || micros <= 0 ? 0 : (tokens.size() - 1) * 1e6 / micros;
        }
    }

    /**
     * Blocks until the answer is whole. When the coordinator is lost in the middle of it, another one of its cluster that takes over is
     * asked the same and goes on: what it says again is compared, and not heard twice.
     *
     * @param coordinators one or several; the first that can answers
     * @param heard gets each piece of text as it comes, on another thread; what it throws withdraws the request, and is thrown here
     * @throws PeerRefusedException with the coordinator's reason
     */
    public Answer generate(List<Endpoint> coordinators, GenerationFrame.Generate request, Consumer<String> heard) {
        return generate(coordinators, request, null, heard);
    }

    /**
     * As above, with the sampling that the coordinator's model recommends.
     *
     * @param chosen the settings that recommendations must not replace; null to send the request as it is
     */
    public Answer generate(
            List<Endpoint> coordinators,
            GenerationFrame.Generate request,
            @Nullable SamplingValues chosen,
            Consumer<String> heard) {
        var asking = new CoordinatorCall(vertx, endpoint, request, chosen, (_, text) -> heard.accept(text));
        asking.wantReceipt(wantsReceipts);
        vertx.runOnContext(_ -> asking.begin(coordinators));
        return BlockingWait.await(asking.whole());
    }

    /** From now on each answer has a receipt, or fails. */
    public void askForReceipts() {
        wantsReceipts = true;
    }

    public interface Listener {
        /** @param token null for the text that was held back until the end */
        void hear(@Nullable Integer token, String text);
    }

    /**
     * The same from a process of the swarm, without blocking. The listener is called on the caller's context.
     *
     * @param withdrawn ends the request when it completes
     */
    public static Future<Answer> generate(
            PeerNetwork peers,
            List<Endpoint> coordinators,
            GenerationFrame.Generate request,
            SamplingValues chosen,
            Listener heard,
            Future<Void> withdrawn) {
        var asking = new CoordinatorCall(peers.vertx(), peers, request, chosen, heard);
        asking.begin(coordinators);
        withdrawn.onComplete(_ -> asking.withdraw());
        return asking.whole();
    }

    @Override
    public void close() {
        BlockingWait.close(endpoint, vertx);
    }
}
