package shoal.bench.scale;

import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.InstantSource;
import java.util.List;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.dht.DhtVerticle;
import shoal.verticles.identity.Identity;
import shoal.verticles.quic.QuicEndpoint;

/**
 * A process with the real QUIC endpoint and DHT and nothing else, which {@link Acquaintance} steers by lines. In each round it
 * listens under a new identity and prints its address, reads a bootstrap's address, prints a line when its routing table holds all
 * others, and reads a line before the next round.
 */
final class LeanNode {
    static final String FIRST = "none";
    private static final String CLUSTER = "bench";
    private static final long POLL_MILLIS = 10;

    private LeanNode() {}

    /** @param arguments how many others there are */
    public static void main(String[] arguments) throws IOException {
        int others = Integer.parseInt(arguments[0]);
        var orders = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        while (true) {
            Vertx vertx = Vertx.vertx(new VertxOptions().setPreferNativeTransport(true));
            CommandBus bus = CommandBus.install(vertx);
            var settings = new QuicEndpoint.Settings(
                    new Endpoint("127.0.0.1", 0), List.of(), Role.NODE, CLUSTER, null, "bench", Protocol.CURRENT);
            QuicEndpoint endpoint =
                    QuicEndpoint.open(vertx, Identity.create(), settings).await();
            System.out.println(endpoint.bound());
            String bootstrap = next(orders);
            var dht = new DhtVerticle(
                    endpoint,
                    bus,
                    bootstrap.equals(FIRST) ? List.of() : List.of(Endpoint.parse(bootstrap)),
                    CLUSTER,
                    Role.NODE,
                    InstantSource.system());
            vertx.deployVerticle(dht).await();
            vertx.setPeriodic(POLL_MILLIS, timer -> {
                if (dht.contactCount() >= others) {
                    vertx.cancelTimer(timer);
                    System.out.println("knows all");
                }
            });
            next(orders);
            endpoint.close().await();
            vertx.close().await();
        }
    }

    private static String next(BufferedReader orders) throws IOException {
        String line = orders.readLine();
        if (line == null) {
            Runtime.getRuntime().halt(0); // The bench is gone.
        }
        return String.valueOf(line);
    }
}
