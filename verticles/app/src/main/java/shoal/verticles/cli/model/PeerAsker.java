package shoal.verticles.cli.model;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.LibraryLoading;
import shoal.codec.base.Endpoint;
import shoal.verticles.cli.common.Version;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.quic.QuicEndpoint;

/** A QUIC client for a command that belongs to no cluster. It starts beside the caller, since that takes a new JVM a while. */
final class PeerAsker implements AutoCloseable {
    private final CompletableFuture<QuicEndpoint> endpoint;

    /** @param secretFile null for that of SHOAL_SECRET_FILE, or none */
    PeerAsker(Environment environment, @Nullable Path secretFile) throws IOException {
        String named = Variable.SHOAL_SECRET_FILE.in(environment.variables()).strip();
        Path file = secretFile != null || named.isEmpty() ? secretFile : environment.path(named);
        ClusterSecret secret = file == null ? null : ClusterSecret.read(file);
        var settings =
                QuicEndpoint.Settings.ofClient(environment.localSecret(), secret, "shoal " + Version.number(), null);
        endpoint = CompletableFuture.supplyAsync(
                () -> {
                    Vertx vertx = LibraryLoading.toItsEnd(() -> Vertx.vertx(
                            new VertxOptions().setEventLoopPoolSize(1).setPreferNativeTransport(true)));
                    return BlockingWait.await(QuicEndpoint.open(vertx, Identity.create(), settings)
                            .onFailure(_ -> vertx.close()));
                },
                task -> Thread.ofPlatform().daemon().name("connect").start(task));
    }

    Future<PeerConnection> connect(Endpoint target) {
        return Future.fromCompletionStage(endpoint).compose(open -> open.connect(target));
    }

    @Override
    public void close() {
        endpoint.thenAccept(open -> BlockingWait.close(open, open.vertx()))
                .exceptionally(_ -> null)
                .join();
    }
}
