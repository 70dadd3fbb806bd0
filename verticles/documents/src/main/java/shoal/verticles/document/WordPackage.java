package shoal.verticles.document;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;

/** The files in a Word document's ZIP archive. Only those that the main part refers to belong to the document. */
final class WordPackage {
    /** Pictures and fonts stay packed, as does all of an archive that is no Word document. */
    private static final Pattern KEPT =
            Pattern.compile("_rels/\\.rels|word/(?!media/|embeddings/|fonts/).*|[^/]*chunk[^/]*");

    private final Map<String, byte[]> files = new HashMap<>();
    private final String main;
    private final WordPart relationships;
    private final Map<String, WordPart> byId;
    private DocumentFault otherKind = DocumentFault.ARCHIVE;

    /** @param file any ZIP archive */
    WordPackage(byte[] file) throws IOException {
        try (var zip = new ZipInputStream(new ByteArrayInputStream(file), StandardCharsets.ISO_8859_1)) {
            while (zip.getNextEntry() instanceof ZipEntry entry) {
                String name = path("", entry.getName());
                if (KEPT.matcher(name).matches()) {
                    files.put(name, zip.readAllBytes());
                } else if (name.startsWith("xl/")) {
                    otherKind = DocumentFault.SPREADSHEET;
                } else if (name.startsWith("ppt/") || name.equals("mimetype") || name.endsWith(".iwa")) {
                    otherKind = DocumentFault.OFFICE;
                }
            }
        }
        main = target(xml("_rels/.rels"), "officeDocument")
                .map(target -> path("", target))
                .orElse("word/document.xml");
        relationships = xml(folder() + "_rels/" + main.substring(folder().length()) + ".rels");
        byId = relationships.index("Relationship", "Id");
    }

    /** Present if the archive is no Word document. */
    Optional<DocumentFault> otherKind() {
        return files.containsKey(main) ? Optional.empty() : Optional.of(otherKind);
    }

    WordPart document() {
        return xml(main);
    }

    /** @param type such as {@code styles} */
    WordPart part(String type) {
        return xml(path(folder(), target(relationships, type).orElse(type + ".xml")));
    }

    /** The file that an element refers to by its attribute {@code id}. */
    Optional<byte[]> referredBy(WordPart element) {
        return Optional.ofNullable(byId.get(element.get("id")))
                .map(relationship -> files.get(path(folder(), relationship.get("Target"))));
    }

    private String folder() {
        return main.substring(0, main.lastIndexOf('/') + 1);
    }

    private WordPart xml(String name) {
        return files.get(name) instanceof byte[] bytes ? WordPart.parse(bytes) : WordPart.NONE;
    }

    private static Optional<String> target(WordPart relationships, String type) {
        return relationships
                .all("Relationship")
                .filter(each -> each.get("Type").endsWith("/" + type))
                .map(each -> each.get("Target"))
                .findFirst();
    }

    /** Names of parts have no case. */
    private static String path(String folder, String target) {
        var steps = new ArrayDeque<String>();
        for (String step : (target.startsWith("/") ? target : folder + target).split("[/\\\\]")) {
            switch (step) {
                case "", "." -> {}
                case ".." -> steps.pollLast();
                default -> steps.add(step);
            }
        }
        return String.join("/", steps).toLowerCase(Locale.ROOT);
    }
}
