package shoal.verticles.document;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.StringJoiner;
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

    private static final List<String> HEADERS = List.of("From", "Reply-To", "To", "Cc", "Bcc", "Date", "Subject");

    /** Senders offer these forms of one text, of which a mail program shows one. */
    private static final String FORMS =
            "text/(plain|html|enriched|richtext|rtf|x-amp-html|watch-html)|application/xhtml\\+xml";

    private static final Pattern CONTENT_ID = Pattern.compile("cid:([^\\s\"'<>)]+)");

    private final Omissions omissions;

    /** The parts that the HTML read so far shows as its pictures. */
    private final Set<String> referenced = new HashSet<>();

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
            for (Field field : message.getHeader().getFields(name)) {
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
                || !isHtml && !entity.getMimeType().matches("text/(plain|calendar)")) {
            String name = decoded(Objects.toString(entity.getFilename(), parameter(entity, "name")));
            omissions.add(UnreadContent.ATTACHMENT, name);
            return "[attached: " + (name.isEmpty() ? entity.getMimeType() : name) + "]";
        }
        String charset = parameter(entity, "charset");
        try (InputStream in = body.getInputStream()) {
            byte[] bytes = in.readAllBytes();
            if (isHtml) {
                CONTENT_ID
                        .matcher(new String(bytes, StandardCharsets.ISO_8859_1))
                        .results()
                        .forEach(id -> referenced.add("<" + id.group(1) + ">"));
                return WebPage.text(bytes, charset, omissions);
            }
            String text = PlainText.labelled(bytes, charset, omissions)
                    .replace("\r\n", "\n")
                    .strip();
            return EmbeddedFiles.removed(
                    entity.getMimeType().equals("text/calendar") ? Invitation.text(text) : text, omissions);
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
            return omissions.add(UnreadContent.ELEMENT, "multipart");
        }
        if (multipart.getSubType().equals("alternative")) {
            return alternatives(parts);
        }
        var texts = new StringJoiner("\n\n");
        for (Entity part : parts) {
            if (part == parts.getFirst() || !isLeftOut(part, multipart.getSubType())) {
                texts.add(content(part));
            }
        }
        return texts.toString().strip();
    }

    /** Only these parts are left out without a word: a signature, and what a page is drawn with. */
    private boolean isLeftOut(Entity part, String kind) {
        return switch (kind) {
            case "signed" -> part.getMimeType().endsWith("-signature");
            case "related" ->
                !"attachment".equals(part.getDispositionType())
                                && part.getHeader().getField("Content-Location") != null
                        || part.getMimeType().equals("text/css")
                        || part.getMimeType().startsWith("image/")
                                && part.getHeader().getField("Content-ID") instanceof Field id
                                && referenced.contains(id.getBody().strip());
            default -> false;
        };
    }

    /** A mail program shows the last form that it can, and beside it what is no form of the text, such as an invitation. */
    private String alternatives(List<Entity> parts) throws IOException {
        String shown = "";
        var beside = new ArrayDeque<String>();
        for (Entity part : parts.reversed()) {
            if (shown.isEmpty() && part.getMimeType().matches("text/(html|plain)|multipart/.*")) {
                shown = content(part);
            } else {
                beside.addFirst(besideText(part));
            }
        }
        beside.addFirst(shown);
        beside.removeIf(String::isEmpty);
        return beside.isEmpty() && !parts.getFirst().getMimeType().matches("text/(html|plain)|multipart/.*")
                ? content(parts.getFirst())
                : String.join("\n\n", beside);
    }

    private String besideText(Entity part) throws IOException {
        if (!(part.getBody() instanceof Multipart multipart)) {
            return part.getMimeType().matches(FORMS) && !"attachment".equals(part.getDispositionType())
                    ? ""
                    : content(part);
        }
        var texts = new StringJoiner("\n");
        for (Entity inner : multipart.getBodyParts()) {
            texts.add(besideText(inner));
        }
        return texts.toString().strip();
    }
}
