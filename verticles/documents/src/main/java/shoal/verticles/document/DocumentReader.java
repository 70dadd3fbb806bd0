package shoal.verticles.document;

import java.io.File;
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
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The one reader of attached files, for the APIs, the page and the terminal.
 *
 * <p>All but plain text goes to {@link ReaderMain}. A few kilobytes can unpack to gigabytes or draw for hours, and only a process can be held to a heap and
 * be stopped at any moment.
 */
public final class DocumentReader {
    /** Its base64 fits into a request. */
    public static final int MAX_BYTES = 20 << 20;

    static final int MAX_PAGES = 1000;
    static final int MAX_CHARS = 2_000_000;
    static final int MAX_SECONDS = 30;
    static final int HEAP_MIB = 256;

    /** How a JVM ends whose heap is full. */
    private static final int OUT_OF_MEMORY = 3;

    private DocumentReader() {}

    /** Blocks. @throws IOException if no process runs */
    public static Document read(byte[] file, Pages chosen) throws IOException, InterruptedException {
        if (file.length > MAX_BYTES) {
            return Document.of(DocumentFault.SIZE);
        }
        return switch (FileKind.of(file)) {
            case PDF, ZIP, WEB_PAGE, MAIL -> inProcess(file, chosen, Duration.ofSeconds(MAX_SECONDS), HEAP_MIB);
            case OFFICE -> Document.of(DocumentFault.OFFICE);
            case PICTURE -> Document.of(DocumentFault.PICTURE);
            case OTHER -> PlainText.of(file, chosen);
        };
    }

    /** The child gets another working directory. No JVM starts in a deleted one, and a machine may outlive that of its start. */
    private static String classPath() {
        return Stream.of(System.getProperty("java.class.path").split(File.pathSeparator, -1))
                .map(entry -> new File(entry).getAbsolutePath())
                .collect(Collectors.joining(File.pathSeparator));
    }

    static Document inProcess(byte[] file, Pages chosen, Duration limit, int heapMib)
            throws IOException, InterruptedException {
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
                        classPath(),
                        ReaderMain.class.getName(),
                        chosen.typed())
                .directory(new File(System.getProperty("java.home")))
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
                return ReaderMain.parse(output);
            }
            if (code == OUT_OF_MEMORY) {
                return Document.of(DocumentFault.MEMORY);
            }
            if (code == ReaderMain.OUT_OF_TIME || late.isDone()) {
                return Document.of(DocumentFault.TIME);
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
