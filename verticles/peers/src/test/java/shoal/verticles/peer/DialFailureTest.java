package shoal.verticles.peer;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.netty.channel.ConnectTimeoutException;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.UnknownHostException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class DialFailureTest {
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aClosedPortIsARefusalWithEitherTransport(boolean isNative) throws IOException {
        Vertx vertx = Vertx.vertx(new VertxOptions().setPreferNativeTransport(isNative));
        try (var unheard = new Socket()) {
            unheard.bind(new InetSocketAddress("127.0.0.1", 0));
            Throwable failure = vertx.createNetClient()
                    .connect(unheard.getLocalPort(), "127.0.0.1")
                    .transform(dial -> Future.succeededFuture(dial.cause()))
                    .await();
            assertEquals(DialFailure.REFUSED, DialFailure.of(failure));
        } finally {
            vertx.close().await();
        }
    }

    @Test
    void theWordingDoesNotCount() {
        assertEquals(DialFailure.REFUSED, DialFailure.of(new ConnectException("Verbindungsaufbau abgelehnt")));
        assertEquals(DialFailure.TIMED_OUT, DialFailure.of(new ConnectTimeoutException("refused.example")));
        assertEquals(DialFailure.UNREACHABLE, DialFailure.of(new UnknownHostException("refused.example")));
    }
}
