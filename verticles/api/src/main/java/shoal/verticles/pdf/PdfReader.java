package shoal.verticles.pdf;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Has {@link PdfMain} read a file. A few kilobytes can unpack to gigabytes or draw for hours, and only a process can be held to a heap and
 * be stopped at any moment.
 */
public final class PdfReader {
    /** Its base64 fits into a request. */
    public static final int MAX_BYTES = 20 << 20;

    static final int MAX_PAGES = 1000;
    static final int MAX_CHARS = 2_000_000;
    static final int MAX_SECONDS = 30;
    static final int HEAP_MIB = 256;

    /** @param text empty if there is a fault */
    public record Reading(String text, int pages, @Nullable PdfFault fault) {
        static Reading of(PdfFault fault) {
            return new Reading("", 0, fault);
        }
    }

    private PdfReader() {}

    /** Blocks. @throws IOException if no process runs */
    public static Reading read(byte[] file) throws IOException, InterruptedException {
        return read(file, Duration.ofSeconds(MAX_SECONDS), HEAP_MIB);
    }

    static Reading read(byte[] file, Duration limit, int heapMib) throws IOException, InterruptedException {
        if (file.length > MAX_BYTES) {
            return Reading.of(PdfFault.SIZE);
        }
        var builder = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-Xmx" + heapMib + "m",
                        "-XX:+ExitOnOutOfMemoryError",
                        "-XX:+UseSerialGC",
                        "-XX:TieredStopAtLevel=1",
                        "-XX:-UsePerfData",
                        "-XX:+SuppressFatalErrorMessage",
                        "-XX:-CreateCoredumpOnCrash",
                        "-XX:+DisplayVMOutputToStderr",
                        "-Xlog:disable",
                        "-Djava.awt.headless=true",
                        "-Dorg.apache.commons.logging.LogFactory=org.apache.commons.logging.impl.LogFactoryImpl",
                        "-Dorg.apache.commons.logging.Log=org.apache.commons.logging.impl.NoOpLog",
                        "-cp",
                        System.getProperty("java.class.path"),
                        PdfReader.class.getPackageName() + ".PdfMain")
                .redirectError(Redirect.DISCARD);
        // They may start agents, or set another heap.
        builder.environment().keySet().removeAll(List.of("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"));
        Process child = builder.start();
        var late = new CompletableFuture<Boolean>().completeOnTimeout(true, limit.toMillis(), TimeUnit.MILLISECONDS);
        var _ = late.thenRun(child.toHandle()::destroyForcibly);
        try {
            String output = exchange(child, file);
            int code = child.waitFor();
            if (code == 0 && !output.isEmpty()) {
                String[] parts = output.split("\n", 2);
                return new Reading(parts[1], Integer.parseInt(parts[0]), null);
            }
            for (PdfFault fault : PdfFault.values()) {
                if (fault.exitCode == code) {
                    return Reading.of(fault);
                }
            }
            if (late.isDone()) {
                return Reading.of(PdfFault.TIME);
            }
            throw new IOException("its process ended with the code " + code);
        } finally {
            late.complete(false);
        }
    }

    /** Returns the empty text if the child has ended early, which its exit code explains. */
    private static String exchange(Process child, byte[] file) {
        try (InputStream out = child.getInputStream()) {
            try (OutputStream in = child.getOutputStream()) {
                in.write(file);
            }
            return new String(out.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException ended) {
            return "";
        }
    }
}
