package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.RejectedExecutionException;
import org.junit.jupiter.api.Test;

class UncaughtFailuresTest {
    private static String report(String thread, Throwable failure) {
        var said = new ByteArrayOutputStream();
        UncaughtFailures.report(new Thread(thread), failure, new PrintStream(said, true, StandardCharsets.UTF_8));
        return said.toString(StandardCharsets.UTF_8);
    }

    @Test
    void onlyAWorkerThatHasOutlivedItsEventLoopIsLeftOut() {
        assertEquals("", report("vert.x-worker-thread-0", new RejectedExecutionException()));
        assertTrue(report("vert.x-worker-thread-0", new IllegalStateException("a bug"))
                .contains("a bug"));
        assertTrue(report("compute", new RejectedExecutionException()).startsWith("Exception in thread \"compute\" "));
    }
}
