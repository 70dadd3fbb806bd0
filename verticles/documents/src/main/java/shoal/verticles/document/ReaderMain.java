package shoal.verticles.document;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** The process that {@link DocumentReader} starts. Its argument is the chosen pages, and its input the file. */
final class ReaderMain {
    static final int OUT_OF_TIME = 16;

    private ReaderMain() {}

    public static void main(String[] args) throws IOException {
        // The parent may have died, and then nobody else stops this process.
        CompletableFuture.delayedExecutor(DocumentReader.MAX_SECONDS, TimeUnit.SECONDS)
                .execute(() -> Runtime.getRuntime().halt(OUT_OF_TIME));
        byte[] file = System.in.readAllBytes();
        var chosen = new Pages(String.join("", args));
        Document read = switch (FileKind.of(file)) {
            case PDF -> PdfText.of(file, chosen);
            case WEB_PAGE -> WebPage.of(file, chosen);
            case MAIL -> Mail.of(file, chosen);
            default -> WordText.of(file, chosen);
        };
        System.out.write(String.join(
                        "\n",
                        Objects.toString(read.fault(), ""),
                        String.valueOf(read.pages()),
                        String.join("\t", read.warnings()),
                        read.text())
                .getBytes(StandardCharsets.UTF_8));
        System.out.flush();
        Runtime.getRuntime().halt(0);
    }

    static Document parse(String output) {
        String[] parts = output.split("\n", 4);
        return new Document(
                parts[3],
                Integer.parseInt(parts[1]),
                parts[2].isEmpty() ? List.of() : List.of(parts[2].split("\t")),
                parts[0].isEmpty() ? null : DocumentFault.valueOf(parts[0]));
    }
}
