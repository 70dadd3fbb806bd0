package shoal.verticles.cli.common;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.LoggerFactory;

class ConsoleLogTest {
    @Test
    void aClientThatBreaksADownloadOffLeavesNoErrorInTheLog(@TempDir Path directory) throws Exception {
        Path file = Files.write(directory.resolve("model.gguf"), new byte[32 << 20]);
        var logged = new ListAppender<ILoggingEvent>();
        logged.start();
        var library = (Logger) LoggerFactory.getLogger("io.vertx.core.net");
        library.addAppender(logged);
        var failure = new CompletableFuture<Throwable>();
        Vertx vertx = Vertx.vertx();
        try {
            int port = vertx.createHttpServer()
                    .requestHandler(request ->
                            request.response().sendFile(file.toString()).onFailure(failure::complete))
                    .listen(0, "127.0.0.1")
                    .await()
                    .actualPort();
            try (var client = new Socket("127.0.0.1", port)) {
                client.setSoLinger(true, 0);
                client.getOutputStream()
                        .write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
                client.getInputStream().skipNBytes(1 << 20);
            }
            assertInstanceOf(IOException.class, failure.get(20, TimeUnit.SECONDS));
        } finally {
            vertx.close().await();
            library.detachAppender(logged);
        }
        assertEquals(List.of(), logged.list);
    }
}
