package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
final class EventLoopWatchTest {
    @Test
    void aHandlerThatComputesOnIsNamed(@TempDir Path directory) throws IOException {
        Path log = directory.resolve("stalls");
        Vertx vertx = Vertx.vertx();
        try {
            EventLoopWatch.start(vertx, log);
            long usedNanos = Future.<Long>future(done -> vertx.runOnContext(_ -> done.complete(computeUntilNoted(log))))
                    .await();

            assertTrue(usedNanos >= Duration.ofSeconds(1).toNanos());
            assertTrue(Files.readString(log).contains("computeUntilNoted"));
        } finally {
            vertx.close().await();
        }
    }

    private static long computeUntilNoted(Path log) {
        var threads = ManagementFactory.getThreadMXBean();
        while (log.toFile().length() == 0
                && threads.getCurrentThreadCpuTime() < Duration.ofSeconds(10).toNanos()) {
            Thread.onSpinWait();
        }
        return threads.getCurrentThreadCpuTime();
    }
}
