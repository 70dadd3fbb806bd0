package shoal.verticles.document;

import java.util.EnumMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Bounds;

/** Collects what a Word document, a web page or a mail shows and its text lacks, and tells both the user and the model. */
final class Omissions {
    private static final int MAX_NAMES = 5;
    private static final int MAX_NAME = 40;

    private final Map<UnreadContent, Set<String>> names = new EnumMap<>(UnreadContent.class);
    private final Set<String> guesses = new LinkedHashSet<>();

    /** Returns the mark that stands in its place. @param name of the font, element or file, or empty */
    String add(UnreadContent kind, String name) {
        Set<String> known = names.computeIfAbsent(kind, _ -> new LinkedHashSet<>());
        String plain = name.replaceAll("[^\\p{L}\\p{M}\\p{N}._-]+", " ").strip();
        if (!plain.isEmpty() && known.size() < MAX_NAMES) {
            known.add(Bounds.abridge(plain, MAX_NAME));
        }
        return kind == UnreadContent.CHARACTERS ? Symbols.UNKNOWN : "[not read]";
    }

    /** Returns the mark that stands in its place. */
    String picture(String description) {
        add(UnreadContent.PICTURE, "");
        return description.isBlank() ? "[picture]" : "[picture: " + description.strip() + "]";
    }

    /** @param sentence on how the file was read */
    void guess(String sentence) {
        guesses.add(sentence);
    }

    /** @param empty the fault if the pages have nothing but marks */
    Document document(List<String> pages, Pages chosen, DocumentFault empty) {
        if (pages.stream()
                .allMatch(page ->
                        page.replace("[picture]", "").replace("[not read]", "").isBlank())) {
            return Document.of(empty);
        }
        List<String> lacking = names.entrySet().stream()
                .map(each -> each.getKey().named(each.getValue()))
                .toList();
        Document read = Document.of(
                pages, chosen, Stream.concat(lacking.stream(), guesses.stream()).toList());
        return read.fault() != null
                ? read
                : new Document(
                        read.text().strip()
                                + lacking.stream()
                                        .map(warning -> "\n\n[" + warning + "]")
                                        .collect(Collectors.joining()),
                        read.pages(),
                        read.warnings(),
                        null);
    }

    Set<UnreadContent> kinds() {
        return names.keySet();
    }
}
