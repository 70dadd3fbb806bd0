package shoal.verticles.cli.model;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Collectors;
import shoal.codec.base.MalformedException;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.document.Document;
import shoal.verticles.document.DocumentReader;
import shoal.verticles.document.FileKind;
import shoal.verticles.document.Pages;
import shoal.verticles.environment.Environment;

/** A file that the user names or pipes in. Its bytes say whether it is a picture or a document. */
final class Attachment {
    final String name;

    /** One more than is allowed, if the file is too large. */
    final byte[] bytes;

    Attachment(String name, InputStream in) throws IOException {
        this.name = ErrorLine.printable(name);
        bytes = in.readNBytes(DocumentReader.MAX_BYTES + 1);
    }

    static Attachment of(Path file) throws IOException {
        if (Files.isDirectory(file) || !Files.exists(file)) {
            throw new IOException(file + " is no file. Check its path.");
        }
        try (InputStream in = Files.newInputStream(file)) {
            return new Attachment(String.valueOf(file.getFileName()), in);
        }
    }

    FileKind kind() {
        return FileKind.of(bytes);
    }

    /** Tells the user what was not read. */
    String text(Environment environment, Pages pages) throws IOException, InterruptedException {
        Document document = DocumentReader.read(bytes, pages);
        if (document.refusal(name).orElse(null) instanceof String refusal) {
            throw new IOException(refusal);
        }
        document.warnings().forEach(warning -> Terminal.noteWrapped(environment, "(" + name + ": " + warning + ")"));
        return document.text().lines().collect(Collectors.joining("\n")).stripTrailing();
    }

    MalformedException named(MalformedException refused) {
        return new MalformedException(name + ": " + refused.getMessage(), refused);
    }
}
