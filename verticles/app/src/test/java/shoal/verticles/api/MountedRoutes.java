package shoal.verticles.api;

import io.vertx.core.Vertx;
import java.util.List;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.quic.QuicEndpoint;

/** Asks a running HTTP server for its routes. */
public final class MountedRoutes {
    private MountedRoutes() {}

    /** Returns lines such as {@code GET /v1/models/:id}. */
    public static List<String> list() {
        Vertx vertx = Vertx.vertx();
        try {
            var settings = new QuicEndpoint.Settings(
                    null, List.of(), Role.COORDINATOR, "routes", null, "test", Protocol.CURRENT);
            QuicEndpoint peers =
                    QuicEndpoint.open(vertx, Identity.create(), settings).await();
            var server = new ApiVerticle(
                    Environment.ofProcess(),
                    peers,
                    CommandBus.install(vertx),
                    new ProfileReader().set("api.port=0").read(),
                    null);
            vertx.deployVerticle(server).await();
            peers.close().await();
            return server.mounted().stream()
                    .filter(route -> route.methods() != null && route.getPath() != null && route.isExactPath())
                    .flatMap(route -> route.methods().stream().map(method -> method + " " + route.getPath()))
                    .toList();
        } finally {
            vertx.close().await();
        }
    }
}
