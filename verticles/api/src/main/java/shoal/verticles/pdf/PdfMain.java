package shoal.verticles.pdf;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Reads a PDF from standard input, and prints a line with the number of its pages, and its text. */
final class PdfMain {
    private PdfMain() {}

    public static void main(String[] args) throws IOException {
        // The parent may have died, and then nobody else stops this process.
        CompletableFuture.delayedExecutor(PdfReader.MAX_SECONDS, TimeUnit.SECONDS)
                .execute(() -> Runtime.getRuntime().halt(PdfFault.TIME.exitCode));
        PdfReader.Reading reading = PdfText.of(System.in.readAllBytes());
        System.out.write((reading.pages() + "\n" + reading.text()).getBytes(StandardCharsets.UTF_8));
        System.out.flush();
        Runtime.getRuntime().halt(reading.fault() instanceof PdfFault fault ? fault.exitCode : 0);
    }
}
