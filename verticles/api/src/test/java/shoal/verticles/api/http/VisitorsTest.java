package shoal.verticles.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpServerOptions;
import io.vertx.ext.web.Router;
import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
final class VisitorsTest {
    private final List<Socket> sockets = new ArrayList<>();
    private final Semaphore closed = new Semaphore(0);
    private final Vertx vertx = Vertx.vertx();
    private int port;

    private void serve(Duration patience) {
        var visitors = new Visitors(vertx, patience);
        Router router = Router.router(vertx);
        router.route().handler(visitors::check);
        router.get("/key").handler(request -> {
            visitors.release(request.request().connection());
            request.end();
        });
        router.get("/large")
                .handler(request -> request.response()
                        .closeHandler(_ -> closed.release())
                        .setChunked(true)
                        .write(Buffer.buffer(new byte[32 << 20])));
        port = visitors.server(new HttpServerOptions(), false)
                .requestHandler(router)
                .listen(0, "127.0.0.1")
                .await()
                .actualPort();
    }

    private Socket connect() throws IOException {
        sockets.add(new Socket("127.0.0.1", port));
        sockets.getLast().setSoTimeout(50_000);
        return sockets.getLast();
    }

    private static Socket get(Socket client, String path) throws IOException {
        client.getOutputStream()
                .write(("GET " + path + " HTTP/1.1\r\nHost: a\r\n\r\n").getBytes(StandardCharsets.US_ASCII));
        assertTrue(client.getInputStream().read(new byte[1024]) > 0);
        return client;
    }

    @AfterEach
    void close() throws IOException {
        for (Socket each : sockets) {
            each.close();
        }
        vertx.close().await();
    }

    @Test
    void aCrowdDisplacesItsOldestAndNobodyWithAKey() throws IOException {
        serve(Duration.ofHours(1));
        Socket known = get(connect(), "/key");
        Socket oldest = connect();
        for (int i = 0; i < Visitors.MAX_CONNECTIONS; i++) {
            connect();
        }
        assertEquals(-1, oldest.getInputStream().read());
        get(known, "/key");
        get(connect(), "/key");
    }

    @Test
    void silenceAndAStalledDownloadEnd() throws Exception {
        serve(Duration.ofSeconds(5));
        Socket silent = connect();
        get(connect(), "/large");
        closed.acquire();
        assertEquals(-1, silent.getInputStream().read());
    }
}
