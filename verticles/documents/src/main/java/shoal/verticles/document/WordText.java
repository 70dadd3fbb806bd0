package shoal.verticles.document;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;
import javax.xml.stream.XMLStreamException;
import shoal.verticles.document.layout.Notation;

/** The text of a Word document (ECMA-376, part 1), with its tracked changes accepted. */
final class WordText {
    private static final Pattern PART =
            Pattern.compile("word/(document|styles|numbering|footnotes|endnotes|comments|header|footer)\\d*\\.xml");

    /** Where Word began a page when it last saved the file. */
    private static final String NEW_PAGE = "\f";

    private static final int MAX_COLUMNS = 64;
    private static final int MAX_STYLE_DEPTH = 16;

    private final SortedMap<String, WordPart> parts;
    private final Map<String, WordPart> styles;
    private final WordNumbering numbering;

    /** Footnotes, endnotes and comments, by their kind and id. Each is written once, behind the paragraph that refers to it. */
    private final Map<String, WordPart> notes = new HashMap<>();

    private final StringBuilder dueNotes = new StringBuilder();
    private final Set<Unread> unread = EnumSet.noneOf(Unread.class);
    private int footnotes;

    private WordText(SortedMap<String, WordPart> parts) {
        this.parts = parts;
        styles = part("styles").index("style", "styleId");
        numbering = new WordNumbering(part("numbering"));
        for (String kind : List.of("footnote", "endnote", "comment")) {
            part(kind).all(kind).forEach(note -> notes.put(kind + "Reference" + note.get("id"), note));
        }
    }

    /** @param file any ZIP archive */
    static Document of(byte[] file, Pages chosen) {
        var parts = new TreeMap<String, WordPart>();
        DocumentFault other = DocumentFault.ARCHIVE;
        try (var zip = new ZipInputStream(new ByteArrayInputStream(file), StandardCharsets.ISO_8859_1)) {
            while (zip.getNextEntry() instanceof ZipEntry entry) {
                String name = entry.getName().replace('\\', '/');
                if (PART.matcher(name).matches()) {
                    parts.put(name, WordPart.parse(zip.readAllBytes()));
                } else if (name.startsWith("xl/")) {
                    other = DocumentFault.SPREADSHEET;
                } else if (name.startsWith("ppt/") || name.equals("mimetype") || name.endsWith(".iwa")) {
                    other = DocumentFault.OFFICE;
                }
            }
            var word = new WordText(parts);
            return word.part("document").exists() ? word.read(chosen) : Document.of(other);
        } catch (IOException | XMLStreamException | RuntimeException | StackOverflowError broken) {
            return Document.of(DocumentFault.DAMAGED);
        }
    }

    private Stream<WordPart> parts(String kind) {
        return parts.subMap("word/" + kind, "word/" + kind + "~").values().stream();
    }

    private WordPart part(String kind) {
        return parts(kind).findFirst().orElse(WordPart.NONE);
    }

    private Document read(Pages chosen) {
        String text = (margin("header") + inside(part("document")) + margin("footer"))
                .replaceAll("\n{3,}", "\n\n")
                .strip();
        if (text.replace("[picture]", "").isBlank()) {
            return Document.of(DocumentFault.NO_TEXT);
        }
        List<String> warnings = unread.stream().map(kind -> kind.on()).toList();
        text += warnings.stream().map(warning -> "\n\n[" + warning + "]").collect(Collectors.joining());
        return Document.of(
                text.contains(NEW_PAGE) ? List.of(text.split(NEW_PAGE)) : Document.pagesOf(text), chosen, warnings);
    }

    private String margin(String kind) {
        return parts(kind).map(this::inside).distinct().collect(Collectors.joining("", "\n", "\n"));
    }

    private String inside(WordPart part) {
        return part.children().stream().map(this::text).collect(Collectors.joining());
    }

    private String text(WordPart part) {
        return switch (part.name()) {
            case "t" -> part.text().toString();
            case "tab", "ptab" -> "\t";
            case "br", "cr" -> "\n";
            case "noBreakHyphen" -> "-";
            case "lastRenderedPageBreak" -> NEW_PAGE;
            case "sym" -> Symbols.plain(Character.toString(Integer.parseInt(part.get("char"), 16)), part.get("font"));
            case "p" -> paragraph(part);
            case "r" -> run(part);
            case "tbl" ->
                part.all("tr")
                        .filter(row -> !row.at("trPr", "del").exists())
                        .map(this::row)
                        .collect(Collectors.joining("", "\n", "\n"));
            case "AlternateContent" -> inside(part.at("Choice"));
            case "drawing", "pict", "object" -> picture(part);
            case "altChunk" -> {
                unread.add(Unread.ATTACHMENT);
                yield "";
            }
            case "checkBox" ->
                Notation.box(part.at(part.at("checked").exists() ? "checked" : "default")
                        .isOn());
            case "ddList" ->
                part.all("listEntry")
                        .skip(part.at("result").number(0))
                        .findFirst()
                        .orElse(WordPart.NONE)
                        .value();
            case "footnoteReference", "endnoteReference", "commentReference" -> note(part);
            case "del", "moveFrom", "pPr", "rPr", "sdtPr", "rt" -> "";
            default -> formula(part);
        };
    }

    private String formula(WordPart part) {
        return switch (part.name()) {
            case "sup", "deg" -> Notation.raised(inside(part));
            case "sub", "lim" -> Notation.lowered(inside(part));
            case "f" -> "(" + inside(part.at("num")) + ")/(" + inside(part.at("den")) + ")";
            case "rad" -> text(part.at("deg")) + "√(" + inside(part.at("e")) + ")";
            case "nary" -> sign(part.at("naryPr", "chr"), "∫") + inside(part);
            case "d", "mr" ->
                part.all("e")
                        .map(this::inside)
                        .collect(Collectors.joining(
                                ", ", sign(part.at("dPr", "begChr"), "("), sign(part.at("dPr", "endChr"), ")")));
            default -> inside(part);
        };
    }

    private static String sign(WordPart given, String otherwise) {
        return given.exists() ? given.value() : otherwise;
    }

    /** A paragraph's or a run's own property, or else that of its style. @param path begins with {@code pPr} or {@code rPr} */
    private WordPart property(WordPart part, String... path) {
        WordPart found = part.at(path);
        WordPart style = styles.get(part.at(path[0], part.name() + "Style").value());
        for (int depth = 0; !found.exists() && style != null && depth < MAX_STYLE_DEPTH; depth++) {
            found = style.at(path);
            style = styles.get(style.at("basedOn").value());
        }
        return found;
    }

    private String paragraph(WordPart paragraph) {
        String earlierNotes = dueNotes.toString();
        dueNotes.setLength(0);
        String text = inside(paragraph).replace("~~~~", "");
        if (!paragraph.at("pPr", "rPr", "del").exists()
                && !paragraph.at("pPr", "rPr", "moveFrom").exists()
                && !paragraph.at("pPr", "framePr").get("dropCap").matches("drop|margin")) {
            String number = numbering.next(
                    property(paragraph, "pPr", "numPr", "numId").value(),
                    property(paragraph, "pPr", "numPr", "ilvl").number(0));
            int level = property(paragraph, "pPr", "outlineLvl").number(9);
            String before =
                    level < 6 && !text.isBlank() ? "\n" + "#".repeat(level + 1) + " " + number.stripLeading() : number;
            text = (text.startsWith(NEW_PAGE) ? NEW_PAGE + before + text.substring(1) : before + text) + "\n";
        }
        text += dueNotes;
        dueNotes.replace(0, dueNotes.length(), earlierNotes);
        return text;
    }

    private String run(WordPart run) {
        if (property(run, "rPr", "vanish").isOn()) {
            return "";
        }
        String text = inside(run);
        if (!run.at("t").exists()) {
            return text;
        }
        text = switch (property(run, "rPr", "vertAlign").value()) {
            case "superscript" -> Notation.raised(text);
            case "subscript" -> Notation.lowered(text);
            default -> text;
        };
        return property(run, "rPr", "strike").isOn()
                        || property(run, "rPr", "dstrike").isOn()
                ? Notation.struck(text)
                : text;
    }

    private String row(WordPart row) {
        var cells = new ArrayList<>(Collections.nCopies(
                Math.min(MAX_COLUMNS, row.at("trPr", "gridBefore").number(0)), ""));
        row.all("tc").forEach(cell -> {
            cells.add(inside(cell));
            cells.addAll(Collections.nCopies(
                    Math.clamp(cell.at("tcPr", "gridSpan").number(1), 1, MAX_COLUMNS) - 1, ""));
        });
        // A row that holds a table only lays the page out.
        return row.all("tbl").findAny().isPresent()
                ? String.join("", cells)
                : (cells.stream().anyMatch(cell -> cell.contains(NEW_PAGE)) ? NEW_PAGE : "") + Notation.row(cells)
                        + "\n";
    }

    private String picture(WordPart drawing) {
        String boxes = drawing.all("txbxContent").map(this::inside).collect(Collectors.joining());
        if (!boxes.isBlank()) {
            dueNotes.append(boxes);
            return "";
        }
        if (Stream.of("blip", "imagedata", "chart", "relIds", "contentPart")
                .flatMap(drawing::all)
                .findAny()
                .isEmpty()) {
            return "";
        }
        unread.add(Unread.PICTURE);
        return drawing.all("docPr")
                .map(each -> each.get("descr").strip())
                .filter(text -> !text.isEmpty())
                .findFirst()
                .map(text -> "[picture: " + text + "]")
                .orElse("[picture]");
    }

    private String note(WordPart reference) {
        if (!(notes.remove(reference.name() + reference.get("id")) instanceof WordPart note)) {
            return "";
        }
        String text = inside(note).strip();
        String mark = note.name().equals("comment") ? "" : "[^" + ++footnotes + "]";
        dueNotes.append(mark.isEmpty() ? "[Comment: " + text + "]" : mark + ": " + text)
                .append('\n');
        return mark;
    }
}
