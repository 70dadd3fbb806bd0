package shoal.verticles.document;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;

/** Writes Word documents from short XML, in which names have no prefix, and «this» is a run of text. */
public final class MadeWord {
    private static final String SCHEMAS = "http://schemas.openxmlformats.org/";
    private static final String RELATIONSHIP =
            "<Relationship Id='%s' Type='" + SCHEMAS + "officeDocument/2006/relationships/%s' Target='%s'/>";

    private final Map<String, byte[]> files = new LinkedHashMap<>();
    private final StringBuilder types = new StringBuilder();
    private final StringBuilder relationships = new StringBuilder();

    public MadeWord(String body) {
        xml("document", "document", "document.main", "<body>" + body + "</body>");
    }

    /** @param name such as {@code styles} or {@code header2}; it is the id of its relationship too */
    public MadeWord with(String name, String content) {
        String kind = name.replaceAll("\\d", "");
        xml(
                name,
                Map.of("header", "hdr", "footer", "ftr", "fontTable", "fonts").getOrDefault(kind, kind),
                kind,
                content);
        relationships.append(RELATIONSHIP.formatted(name, kind, name + ".xml"));
        return this;
    }

    MadeWord withChunk(byte[] content) {
        files.put("word/chunk.dat", content);
        relationships.append(RELATIONSHIP.formatted("chunk", "aFChunk", "/word/chunk.dat"));
        return this;
    }

    private void xml(String name, String root, String type, String content) {
        String prefixed = ("<" + root + ">" + content + "</" + root + ">")
                .replace("«", "<r><t xml:space='preserve'>")
                .replace("»", "</t></r>")
                .replaceAll("(</?)(\\w+[ />])", "$1w:$2")
                .replaceAll(" (\\w+=')", " w:$1")
                .replaceFirst(
                        ">",
                        " xmlns:w='%swordprocessingml/2006/main' xmlns:r='%1$sofficeDocument/2006/relationships'>"
                                .formatted(SCHEMAS));
        put("word/" + name + ".xml", prefixed);
        types.append(
                "<Override PartName='/word/%s.xml' ContentType='application/vnd.openxmlformats-officedocument.wordprocessingml.%s+xml'/>"
                        .formatted(name, type));
    }

    private void put(String name, String xml) {
        files.put(name, xml.getBytes(StandardCharsets.UTF_8));
    }

    public byte[] bytes() {
        String list = "<Relationships xmlns='" + SCHEMAS + "package/2006/relationships'>%s</Relationships>";
        put("_rels/.rels", list.formatted(RELATIONSHIP.formatted("main", "officeDocument", "word/document.xml")));
        put("word/_rels/document.xml.rels", list.formatted(relationships));
        put(
                "[Content_Types].xml",
                "<Types xmlns='" + SCHEMAS + "package/2006/content-types'><Default Extension='rels'"
                        + " ContentType='application/vnd.openxmlformats-package.relationships+xml'/>" + types
                        + "</Types>");
        return zip(files);
    }

    static byte[] zip(Map<String, byte[]> files) {
        var file = new ByteArrayOutputStream();
        try (var zip = new ZipOutputStream(file)) {
            for (var each : files.entrySet()) {
                zip.putNextEntry(new ZipEntry(each.getKey()));
                zip.write(each.getValue());
            }
        } catch (IOException inMemory) {
            throw new UncheckedIOException(inMemory);
        }
        return file.toByteArray();
    }

    public static String item(int list, int level, String text) {
        return "<p><pPr><numPr><ilvl val='%d'/><numId val='%d'/></numPr></pPr>«%s»</p>".formatted(level, list, text);
    }

    public static String font(String name) {
        return "<rPr><rFonts ascii='%s' hAnsi='%1$s'/></rPr>".formatted(name);
    }
}
