package shoal.verticles.machine.client;

import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.Order;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.OtherVersionException;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.service.PidFile;

/** Gives an order to the {@code up} or {@code join} that has a store open. The machine's key proves that it comes from its user. */
public final class AdminClient implements AutoCloseable {
    /** Leaving waits for the hand-over, which {@code cluster.drainSeconds} bounds. */
    private static final Duration TIMEOUT = Duration.ofHours(25);

    private final Vertx vertx;
    private final QuicEndpoint endpoint;
    private final Endpoint target;

    /** @throws IOException if nothing runs there */
    public AdminClient(Environment environment, Path store, String software) throws IOException {
        target = address(store);
        vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1));
        endpoint = BlockingWait.await(QuicEndpoint.open(
                vertx,
                LocalSwarmRecords.machineKey(store),
                QuicEndpoint.Settings.ofClient(environment.localSecret(), null, software, null)));
    }

    /** @throws IOException if nothing runs there */
    public static Endpoint address(Path store) throws IOException {
        return PidFile.read(LocalSwarmRecords.files(store))
                .orElseThrow(() -> new IOException("nothing runs in " + store + "."))
                .quic();
    }

    public static boolean isRunning(Path store) throws IOException {
        return PidFile.read(LocalSwarmRecords.files(store)).isPresent();
    }

    /** The process that has the store open, also while it starts. */
    public static Optional<ProcessHandle> process(Path store) throws IOException {
        return PidFile.read(LocalSwarmRecords.files(store)).flatMap(found -> ProcessHandle.of(found.pid()));
    }

    /** Blocks until it is carried out. @throws IOException with the process's reason if it is not */
    public <R extends Reply> R give(Order<R> order) throws IOException {
        return give(order, TIMEOUT);
    }

    public <R extends Reply> R give(Order<R> order, Duration timeout) throws IOException {
        try {
            Frame answer = BlockingWait.await(OtherVersionException.ofAnyVersion(endpoint.connect(target))
                    .compose(peer -> peer.ask(StreamKind.MEMBERS, OrderCodec.frame(order), timeout)));
            return OrderCodec.readReply(order, answer);
        } catch (PeerRefusedException refused) {
            throw new IOException(
                    switch (refused.code()) {
                        case NOT_READY, UNSUPPORTED -> "this machine's swarm is still starting. Try again in a moment.";
                        case LOST -> "this machine's shoal up or shoal join does not answer any more.";
                        default -> withoutSender(refused);
                    },
                    refused);
        }
    }

    /** Strips the role and address of the refusing peer, which tell the user nothing here. */
    static String withoutSender(PeerRefusedException refused) {
        return String.valueOf(refused.getMessage()).replaceFirst("^\\w+ [0-9a-f]{8} .*?: (?=\\D)", "");
    }

    @Override
    public void close() {
        BlockingWait.close(endpoint, vertx);
    }
}
