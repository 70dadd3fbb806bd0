package shoal.verticles.document;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;
import org.apache.james.mime4j.codec.DecodeMonitor;
import org.apache.james.mime4j.codec.DecoderUtil;
import org.apache.james.mime4j.dom.Entity;
import org.apache.james.mime4j.dom.Message;
import org.apache.james.mime4j.dom.Multipart;
import org.apache.james.mime4j.dom.SingleBody;
import org.apache.james.mime4j.dom.field.ContentTypeField;
import org.apache.james.mime4j.message.DefaultMessageBuilder;
import org.apache.james.mime4j.stream.Field;
import org.apache.james.mime4j.stream.MimeConfig;

/** The text of saved mail (MIME), and of a web page that a browser has saved as one file (MHTML). */
final class Mail {
    /** A mailbox begins each of its mails with such a line. */
    private static final Pattern NEXT_MAIL = Pattern.compile("(?m)^From \\S+ .*\\d\\d:\\d\\d.*\\R(?=[\\w-]+:)");

    private static final List<String> HEADERS = List.of("From", "To", "Cc", "Date", "Subject");

    private final Omissions omissions;

    private Mail(Omissions omissions) {
        this.omissions = omissions;
    }

    static Document of(byte[] file, Pages chosen) {
        var omissions = new Omissions();
        var text = new StringBuilder();
        String bytes = new String(file, StandardCharsets.ISO_8859_1).replaceFirst("^\u00ef\u00bb\u00bf", "");
        bytes = bytes.contains("\n") ? bytes : bytes.replace('\r', '\n');
        try {
            for (String mail : bytes.startsWith("From ") ? NEXT_MAIL.split(bytes) : new String[] {bytes}) {
                text.append(new Mail(omissions).message(parse(mail.getBytes(StandardCharsets.ISO_8859_1))))
                        .append("\n\n");
            }
        } catch (IOException | RuntimeException | StackOverflowError broken) {
            return Document.of(DocumentFault.DAMAGED);
        }
        return omissions.document(Document.pagesOf(text.toString().strip()), chosen, DocumentFault.EMPTY_PAGE);
    }

    static String body(byte[] file, Omissions omissions) throws IOException {
        return new Mail(omissions).content(parse(file));
    }

    private static Message parse(byte[] file) throws IOException {
        var builder = new DefaultMessageBuilder();
        builder.setMimeEntityConfig(MimeConfig.PERMISSIVE);
        builder.setDecodeMonitor(DecodeMonitor.SILENT);
        return builder.parseMessage(new ByteArrayInputStream(file));
    }

    private String message(Message message) throws IOException {
        var text = new StringBuilder();
        for (String name : HEADERS) {
            if (message.getHeader().getField(name) instanceof Field field) {
                text.append(name + ": " + decoded(field.getBody()) + "\n");
            }
        }
        return (text + "\n" + content(message)).strip();
    }

    private static String decoded(String header) {
        return DecoderUtil.decodeEncodedWords(header, DecodeMonitor.SILENT);
    }

    private String content(Entity entity) throws IOException {
        if (entity.getBody() instanceof Message forwarded) {
            return "[Attached mail]\n" + message(forwarded);
        }
        if (entity.getBody() instanceof Multipart multipart) {
            return parts(multipart);
        }
        boolean isHtml = entity.getMimeType().matches("text/html|application/xhtml\\+xml");
        if (!(entity.getBody() instanceof SingleBody body)
                || "attachment".equals(entity.getDispositionType())
                || !isHtml && !entity.getMimeType().equals("text/plain")) {
            String name = decoded(Objects.toString(entity.getFilename(), parameter(entity, "name")));
            omissions.add(Unread.ATTACHMENT, name);
            return "[attached: " + (name.isEmpty() ? entity.getMimeType() : name) + "]";
        }
        String charset = parameter(entity, "charset");
        try (InputStream in = body.getInputStream()) {
            byte[] bytes = in.readAllBytes();
            return isHtml
                    ? WebPage.text(bytes, charset, omissions)
                    : PlainText.labelled(bytes, charset, omissions)
                            .replace("\r\n", "\n")
                            .strip();
        }
    }

    private static String parameter(Entity entity, String name) {
        return entity.getHeader().getField("Content-Type") instanceof ContentTypeField type
                ? Objects.toString(type.getParameter(name), "")
                : "";
    }

    private String parts(Multipart multipart) throws IOException {
        List<Entity> parts = multipart.getBodyParts();
        if (parts.isEmpty()) {
            return omissions.add(Unread.ELEMENT, "multipart");
        }
        return switch (multipart.getSubType()) {
            // The last form that a mail program can show is the one that it shows.
            case "alternative" ->
                content(parts.reversed().stream()
                        .filter(part -> part.getMimeType().matches("text/(html|plain)|multipart/.*"))
                        .findFirst()
                        .orElse(parts.getFirst()));
            // The other parts are the first one's pictures and styles, or its signature.
            case "related", "signed" -> content(parts.getFirst());
            default -> {
                var text = new StringBuilder();
                for (Entity part : parts) {
                    text.append(content(part)).append("\n\n");
                }
                yield text.toString().strip();
            }
        };
    }
}
