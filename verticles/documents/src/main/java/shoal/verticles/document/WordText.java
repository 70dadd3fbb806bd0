package shoal.verticles.document;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.verticles.document.WordStyles.Format;
import shoal.verticles.document.layout.Notation;

/** The text of a Word document (ECMA-376, part 1), with its tracked changes accepted. An element that is not named here gives a warning. */
final class WordText {
    /** They only hold other elements. */
    private static final Set<String> HOLDERS =
            Set.of("body hyperlink ins moveTo sdt sdtContent smartTag customXml dir bdo rubyBase".split(" "));

    /** They put nothing on the page. Neither does any element whose name ends in Pr, RangeStart or RangeEnd. */
    private static final Set<String> UNSHOWN =
            Set.of(("del moveFrom delText delInstrText bookmarkStart bookmarkEnd permStart permEnd proofErr softHyphen"
                            + " footnoteRef endnoteRef annotationRef fldData background")
                    .split(" "));

    /** The extensions whose branch of an {@code AlternateContent} is read. Any other has a fallback for programs that lack it. */
    private static final String EXTENSIONS = "wps|wpg|wpc|wp14|w14|";

    /** In half points. Text that is moved by less is only aligned. */
    private static final int RAISED = 4;

    private static final int MAX_RAISED_LENGTH = 4;

    private final WordPackage parts;
    private final Omissions omissions;
    private final WordPart document;
    private final WordPart settings;
    private final WordStyles styles;
    private final WordNumbering numbering;
    private final WordFields fields;
    private final WordFormula formulas = new WordFormula(this::text);
    private final List<WordPart> sections;
    private final Set<WordPart> beforeNewPage = Collections.newSetFromMap(new IdentityHashMap<>());

    /** Footnotes, endnotes and comments, by their kind and id. Each is written once, behind the paragraph that refers to it. */
    private final Map<String, WordPart> notes = new HashMap<>();

    private final Map<String, Integer> noteCounts = new HashMap<>();
    private final StringBuilder dueNotes = new StringBuilder();
    private Format paragraphFormat;
    private Format runFormat;

    private WordText(WordPackage parts, Omissions omissions) {
        this.parts = parts;
        this.omissions = omissions;
        document = parts.document();
        settings = parts.part("settings");
        styles = new WordStyles(parts.part("styles"), parts.part("fontTable"), omissions);
        numbering = new WordNumbering(parts.part("numbering"), styles, omissions);
        fields = new WordFields(styles, omissions);
        paragraphFormat = styles.ofParagraph(WordPart.NONE);
        runFormat = paragraphFormat;
        for (String kind : List.of("footnote", "endnote", "comment")) {
            parts.part(kind + "s").all(kind).forEach(note -> notes.put(kind + "Reference" + note.get("id"), note));
        }
        // A section's properties stand at its end, and say how it begins.
        sections = document.all("sectPr").toList();
        for (int i = 1; i < sections.size(); i++) {
            if (!sections.get(i).at("type").value().matches("continuous|nextColumn")) {
                beforeNewPage.add(sections.get(i - 1));
            }
        }
    }

    /** @param file any ZIP archive */
    static Document of(byte[] file, Pages chosen) {
        try {
            var parts = new WordPackage(file);
            return parts.otherKind()
                    .map(Document::of)
                    .orElseGet(() -> new WordText(parts, new Omissions()).read(chosen));
        } catch (IOException | RuntimeException | StackOverflowError broken) {
            return Document.of(DocumentFault.DAMAGED);
        }
    }

    private Document read(Pages chosen) {
        String text = inside(document);
        List<Integer> lengths = WordPages.ofSections(text);
        var pages = new ArrayList<>(
                WordPages.of(text.replace(WordPages.SECTION, "").replaceAll("\n{3,}", "\n\n"), chosen, omissions));
        pages.set(0, margins("header", lengths) + "\n\n" + pages.getFirst().replaceFirst("^\n+", ""));
        pages.add(pages.removeLast().stripTrailing() + "\n\n" + margins("footer", lengths));
        return omissions.document(
                pages,
                chosen,
                omissions.kinds().equals(Set.of(UnreadContent.PICTURE))
                        ? DocumentFault.NO_TEXT
                        : DocumentFault.NO_KNOWN_CONTENT);
    }

    /**
     * A file also keeps the headers and footers that were switched off. A section inherits those that it does not name.
     *
     * @param lengths of the sections, in pages
     */
    private String margins(String kind, List<Integer> lengths) {
        var byType = new HashMap<String, WordPart>();
        var shown = new LinkedHashSet<WordPart>();
        boolean hasEven = settings.at("evenAndOddHeaders").isOn();
        int first = 1;
        for (int i = 0; i < sections.size(); i++) {
            WordPart section = sections.get(i);
            section.children().stream()
                    .filter(each -> each.name().equals(kind + "Reference"))
                    .forEach(each -> byType.put(each.get("type"), each));
            String start = section.at("pgNumType").get("start");
            first = start.matches("\\d{1,6}") ? Integer.parseInt(start) : first;
            int end = first + lengths.get(Math.min(i, lengths.size() - 1));
            for (int page = first; page < end; page++) {
                String type = page == first && section.at("titlePg").isOn()
                        ? "first"
                        : hasEven && page % 2 == 0 ? "even" : "default";
                if (byType.get(type) instanceof WordPart reference) {
                    shown.add(reference);
                }
            }
            first = beforeNewPage.contains(section) ? end : end - 1;
        }
        return shown.stream()
                .flatMap(reference -> parts.referredBy(reference).stream())
                .map(xml -> WordPages.without(inside(WordPart.parse(xml))).strip())
                .filter(text -> !text.isEmpty())
                .distinct()
                .collect(Collectors.joining("\n"));
    }

    private String inside(WordPart part) {
        return part.children().stream().map(this::text).collect(Collectors.joining());
    }

    private String text(WordPart part) {
        String name = part.name();
        return switch (name) {
            case "t" -> styles.shown(part.text().toString(), runFormat);
            case "sym" -> styles.shown(Character.toString(Integer.parseInt(part.get("char"), 16)), part.get("font"));
            case "tab", "ptab" -> "\t";
            case "br", "cr" -> part.get("type").equals("page") ? WordPages.BREAK : "\n";
            case "noBreakHyphen" -> "-";
            case "lastRenderedPageBreak" -> WordPages.RENDERED;
            case "p" -> paragraph(part);
            case "r" -> run(part);
            case "ruby" -> inside(part.at("rubyBase")) + "(" + inside(part.at("rt")) + ")";
            case "tbl" -> table(part);
            case "AlternateContent" -> inside(branch(part));
            case "drawing", "pict", "object" -> drawing(part);
            case "altChunk" -> embedded(part);
            case "oMath" -> formulas.of(part);
            case "oMathPara" -> part.all("oMath").map(formulas::of).collect(Collectors.joining("\n"));
            case "fldChar", "instrText" -> fields.next(part, runFormat);
            case "fldSimple" ->
                inside(part) instanceof String result && (!result.isEmpty() || part.has("t"))
                        ? result
                        : fields.withoutResult(part.get("instr"), paragraphFormat);
            case "footnoteReference", "endnoteReference", "commentReference" -> note(part);
            default -> {
                if (UNSHOWN.contains(name)
                        || name.endsWith("Pr")
                        || name.endsWith("RangeStart")
                        || name.endsWith("RangeEnd")) {
                    yield "";
                }
                yield (HOLDERS.contains(name) ? "" : omissions.add(UnreadContent.ELEMENT, name)) + inside(part);
            }
        };
    }

    private static WordPart branch(WordPart alternatives) {
        return alternatives.at(
                alternatives.at("Choice").get("Requires").matches(EXTENSIONS)
                                || !alternatives.at("Fallback").exists()
                        ? "Choice"
                        : "Fallback");
    }

    private String paragraph(WordPart paragraph) {
        String earlierNotes = dueNotes.toString();
        dueNotes.setLength(0);
        Format outer = paragraphFormat;
        Format format = styles.ofParagraph(paragraph);
        paragraphFormat = format;
        WordPart mark = paragraph.at("pPr", "rPr");
        boolean hasEnd = !mark.at("del").exists()
                && !mark.at("moveFrom").exists()
                && !paragraph.at("pPr", "framePr").get("dropCap").matches("drop|margin");
        String number = hasEnd ? numbering.next(format) : "";
        String text = inside(paragraph).replace("~~~~", "");
        paragraphFormat = outer;
        if (hasEnd) {
            int level = format.at("pPr", "outlineLvl").number(9);
            text = WordPages.prefixed(
                            level < 6 && !text.isBlank()
                                    ? "\n" + "#".repeat(level + 1) + " " + number.stripLeading()
                                    : number,
                            text)
                    + "\n";
        }
        text = (format.at("pPr", "pageBreakBefore").isOn() ? WordPages.FRESH : "")
                + text
                + WordPages.without(dueNotes.toString())
                + (paragraph.at("pPr", "sectPr").exists() ? WordPages.SECTION : "")
                + (beforeNewPage.contains(paragraph.at("pPr", "sectPr")) ? WordPages.FRESH : "");
        dueNotes.replace(0, dueNotes.length(), earlierNotes);
        return text;
    }

    private String run(WordPart run) {
        Format format = styles.ofRun(run, paragraphFormat);
        if (format.at("rPr", "vanish").isOn()) {
            run.all("fldChar").forEach(mark -> fields.next(mark, format));
            return "";
        }
        Format outer = runFormat;
        runFormat = format;
        String text = inside(run);
        runFormat = outer;
        if (!run.at("t").exists() && !run.at("sym").exists()) {
            return text;
        }
        String shown = placed(WordPages.without(text), format);
        if (format.at("rPr", "strike").isOn() || format.at("rPr", "dstrike").isOn()) {
            shown = Notation.struck(shown);
        }
        return shown.equals(WordPages.without(text)) ? text : WordPages.marks(text) + shown;
    }

    private static String placed(String text, Format run) {
        String position = run.at("rPr", "position").value();
        // A frame may hold a drop cap.
        int raised = position.matches("-?\\d{1,4}")
                        && !run.at("pPr", "framePr").exists()
                        && text.length() <= MAX_RAISED_LENGTH
                        && !text.contains(" ")
                ? Integer.parseInt(position)
                : 0;
        String alignment = run.at("rPr", "vertAlign").value();
        return alignment.equals("superscript") || raised >= RAISED
                ? Notation.raised(text)
                : alignment.equals("subscript") || raised <= -RAISED ? Notation.lowered(text) : text;
    }

    private String table(WordPart part) {
        var table = new Table();
        return part.all("tr")
                .filter(row -> !row.at("trPr", "del").exists())
                .map(row -> row(table, row))
                .collect(Collectors.joining("", "\n", "\n"));
    }

    private String row(Table table, WordPart row) {
        // A row that holds a table only lays the page out.
        if (row.has("tbl")) {
            return row.all("tc").map(this::inside).collect(Collectors.joining());
        }
        if (row.at("trPr", "gridBefore").number(0) > 0) {
            table.cell("", row.at("trPr", "gridBefore").number(0));
        }
        var marks = new StringBuilder();
        row.all("tc").filter(cell -> !cell.at("tcPr", "cellDel").exists()).forEach(cell -> {
            int columns = cell.at("tcPr", "gridSpan").number(1);
            if (goesOn(cell.at("tcPr", "vMerge"))) {
                table.cellFromAbove(columns);
            } else if (goesOn(cell.at("tcPr", "hMerge"))) {
                table.cellFromLeft();
            } else {
                String text = inside(cell);
                marks.append(WordPages.marks(text));
                table.cell(WordPages.without(text), columns);
            }
        });
        // Each cell of a row marks the same new page.
        return marks.substring(0, Math.min(1, marks.length())) + table.endRow();
    }

    private static boolean goesOn(WordPart merge) {
        return merge.exists() && !merge.value().equals("restart");
    }

    private String drawing(WordPart drawing) {
        String boxes = Stream.concat(
                        drawing.all("txbxContent").map(this::inside),
                        drawing.all("textpath")
                                .map(art -> art.get("string"))
                                .filter(text -> !text.isBlank())
                                .map(text -> text + "\n"))
                .collect(Collectors.joining());
        dueNotes.append(boxes);
        if (pictures(drawing)
                > drawing.all("txbxContent").mapToLong(WordText::pictures).sum()) {
            return omissions.picture(
                    drawing.all("docPr").findFirst().orElse(WordPart.NONE).get("descr"));
        }
        boolean isRule = drawing.all("rect").anyMatch(shape -> shape.get("hr").startsWith("t"));
        return isRule || !boxes.isBlank() ? "" : omissions.add(UnreadContent.DRAWING, "");
    }

    private static long pictures(WordPart part) {
        return part.all("blip").count() + part.all("imagedata").count();
    }

    /** Web apps write their text as HTML, and programs that merge documents put one into another. Word converts them when it opens the file. */
    private String embedded(WordPart reference) {
        byte[] file = parts.referredBy(reference).orElse(new byte[0]);
        try {
            return switch (FileKind.of(file)) {
                        case MAIL -> Mail.body(file, omissions);
                        case ZIP -> new WordText(new WordPackage(file), omissions).body();
                        case WEB_PAGE, OTHER -> file.length == 0 ? unknownChunk() : WebPage.orText(file, omissions);
                        case PDF, OFFICE, PICTURE -> unknownChunk();
                    }
                    + "\n";
        } catch (IOException broken) {
            return unknownChunk() + "\n";
        }
    }

    private String body() {
        return document.exists() ? inside(document).replace(WordPages.SECTION, "") : unknownChunk();
    }

    private String unknownChunk() {
        return omissions.add(UnreadContent.EMBEDDED, "");
    }

    private String note(WordPart reference) {
        if (!(notes.remove(reference.name() + reference.get("id")) instanceof WordPart note)) {
            return "";
        }
        String text = inside(note).strip();
        String kind = note.name();
        if (kind.equals("comment")) {
            dueNotes.append("[Comment: ").append(text).append("]\n");
            return "";
        }
        // The writer's own sign follows as text, and begins the note.
        if (reference.get("customMarkFollows").matches("1|true|on")) {
            dueNotes.append("[Note: ").append(text).append("]\n");
            return "";
        }
        var counting = new Format(List.of(sections.isEmpty() ? WordPart.NONE : sections.getLast(), settings));
        WordPart format = counting.at(kind + "Pr", "numFmt");
        String mark = "[^"
                + NumberFormats.written(
                        noteCounts.merge(
                                kind, counting.at(kind + "Pr", "numStart").number(1), (last, _) -> last + 1),
                        format.exists() || kind.equals("footnote") ? format.value() : "lowerRoman",
                        "",
                        omissions)
                + "]";
        dueNotes.append(mark).append(": ").append(text).append('\n');
        return mark;
    }
}
