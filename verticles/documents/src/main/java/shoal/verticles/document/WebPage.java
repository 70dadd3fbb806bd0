package shoal.verticles.document;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jsoup.Jsoup;
import org.jsoup.nodes.Element;
import org.jsoup.nodes.Node;
import org.jsoup.nodes.TextNode;
import shoal.verticles.document.layout.Notation;

/** The text that HTML shows without its scripts and style sheets. Nothing that it refers to is fetched. */
final class WebPage {
    /** They stand for white space that is kept, until the rest has been collapsed. */
    private static final char SPACE = '\u0001';

    private static final char LINE = '\u0002';

    private static final Pattern CHARSET = Pattern.compile("(?i)<meta[^<>]{0,200}charset\\s*=\\s*[\"']?([\\w-]+)");
    private static final Pattern TAG = Pattern.compile("(?i)<(html|body|p|div|table|h1|span|br)\\b");
    private static final Pattern HIDDEN =
            Pattern.compile("(?i)(?<![\\w-])(display\\s*:\\s*none|visibility\\s*:\\s*hidden)");
    private static final Pattern FONT = Pattern.compile("(?i)(?<![\\w-])font-family\\s*:\\s*[\"']?([^;,\"']+)");
    private static final Map<String, String> LIST_TYPES =
            Map.of("a", "lowerLetter", "A", "upperLetter", "i", "lowerRoman", "I", "upperRoman");

    /** A longer cell of a layout is a column of prose. */
    private static final int MAX_VALUE = 200;

    /** A line of a table or a quotation, or a heading. */
    private static final Pattern STRUCTURE = Pattern.compile("(?m)^[|>] |" + LINE + "#");

    private final Omissions omissions;
    private String font = "";
    private boolean keepsSpace;
    private int listDepth;
    private int tableDepth;

    private WebPage(Omissions omissions) {
        this.omissions = omissions;
    }

    static Document of(byte[] file, Pages chosen) {
        var omissions = new Omissions();
        omissions.guess("It was read as a web page. To send its source, paste that into the message.");
        org.jsoup.nodes.Document page = Jsoup.parse(decode(file, "", omissions));
        String text = new WebPage(omissions).whole(page.body());
        return omissions.document(
                Document.pagesOf(text.isBlank() ? "" : page.title() + "\n\n" + text), chosen, DocumentFault.EMPTY_PAGE);
    }

    /** @param charset as a mail names it, or empty */
    static String text(byte[] file, String charset, Omissions omissions) {
        return new WebPage(omissions)
                .whole(Jsoup.parse(decode(file, charset, omissions)).body());
    }

    static String orText(byte[] file, Omissions omissions) {
        String text = decode(file, "", omissions);
        return TAG.matcher(text).find()
                ? new WebPage(omissions).whole(Jsoup.parse(text).body())
                : text;
    }

    private static String decode(byte[] file, String charset, Omissions omissions) {
        Matcher meta = CHARSET.matcher(new String(file, 0, Math.min(file.length, 4096), StandardCharsets.ISO_8859_1));
        return PlainText.labelled(file, charset.isEmpty() && meta.find() ? meta.group(1) : charset, omissions);
    }

    private String whole(Element element) {
        return collapsed(inside(element))
                .replace(SPACE, ' ')
                .replace(LINE, '\n')
                .strip();
    }

    private static String collapsed(String text) {
        return text.replaceAll(" {2,}", " ").replaceAll(" ?\n[ \n]*", "\n").strip();
    }

    private String inside(Element element) {
        return element.childNodes().stream().map(this::text).collect(Collectors.joining());
    }

    private String text(Node node) {
        if (node instanceof TextNode text) {
            String shown = Symbols.typed(text.getWholeText().replaceAll("[\\x00-\\x08\r]", ""), font, false, omissions);
            return keepsSpace
                    ? shown.replace(' ', SPACE).replace('\n', LINE)
                    : shown.replaceAll("[\\s\\x1c\\x1d\u00a0]+", " ");
        }
        if (!(node instanceof Element element)
                || isHidden(element)
                || element.hasClass("katex-html")) { // KaTeX holds each formula as MathML too.
            return "";
        }
        String outer = font;
        Matcher named = FONT.matcher(element.attr("style"));
        font = named.find() ? named.group(1).strip() : element.hasAttr("face") ? element.attr("face") : font;
        String text = shown(element);
        font = outer;
        return element.attr("style").contains("line-through") ? Notation.struck(text) : text;
    }

    private String shown(Element element) {
        String name = element.normalName();
        return switch (name) {
            case "script", "style", "template", "title", "datalist", "rp", "xml" -> "";
            case "br" -> "\n";
            case "h1", "h2", "h3", "h4", "h5", "h6" ->
                collapsed(inside(element)) instanceof String title && !title.isEmpty()
                        ? "\n" + LINE + "#".repeat(name.charAt(1) - '0') + " " + title + "\n"
                        : "";
            case "sup" -> Notation.raised(inside(element));
            case "sub" -> Notation.lowered(inside(element));
            case "s", "del", "strike" -> Notation.struck(inside(element));
            case "q" -> "“" + inside(element) + "”";
            case "blockquote" -> quoted(element);
            case "rt" -> "(" + inside(element) + ")";
            case "pre", "textarea" -> preformatted(element);
            case "ol", "ul" -> list(element);
            case "table" -> table(element);
            case "img" -> isOrnament(element) ? "" : " " + omissions.picture(element.attr("alt")) + " ";
            case "svg" -> element.selectFirst("text") == null ? " " : omissions.add(UnreadContent.DRAWING, "");
            case "canvas", "video", "audio", "iframe", "frame", "object", "embed" ->
                omissions.add(UnreadContent.ELEMENT, name);
            case "math" -> formula(element);
            case "input" -> " " + input(element) + " ";
            case "select" ->
                element.select("option[selected]").stream()
                        .map(Element::text)
                        .reduce((one, other) -> one + ", " + other)
                        .orElseGet(() -> element.selectFirst("option") instanceof Element first ? first.text() : "");
            // Style sheets keep neighbouring links and buttons apart.
            case "a", "button", "label" -> inside(element) + (element.nextSibling() instanceof Element ? " " : "");
            default -> element.isBlock() ? "\n" + inside(element) + "\n" : inside(element);
        };
    }

    /** An empty description says so, and a single pixel only counts readers. */
    private static boolean isOrnament(Element picture) {
        return picture.hasAttr("alt") && picture.attr("alt").isBlank()
                || picture.attr("width").matches("[01]");
    }

    /** As in plain mail, so that one person's words do not pass for another's. */
    private String quoted(Element element) {
        String text = collapsed(inside(element));
        return text.isEmpty()
                ? ""
                : "\n> " + text.replace("\n", "\n> ").replace(String.valueOf(LINE), LINE + ">" + SPACE) + "\n";
    }

    private String preformatted(Element element) {
        boolean outer = keepsSpace;
        keepsSpace = true;
        String text = inside(element);
        keepsSpace = outer;
        return "\n" + text + "\n";
    }

    private String formula(Element math) {
        String tex = math.selectFirst("annotation[encoding=application/x-tex]") instanceof Element source
                ? source.text()
                : math.attr("alttext");
        return tex.isBlank() ? omissions.add(UnreadContent.ELEMENT, "math") : "$" + tex + "$";
    }

    private static String input(Element input) {
        return switch (input.attr("type").toLowerCase(Locale.ROOT)) {
            case "checkbox", "radio" -> Notation.box(input.hasAttr("checked"));
            case "hidden", "password" -> "";
            default -> input.attr("value");
        };
    }

    private String list(Element list) {
        boolean isReversed = list.hasAttr("reversed");
        int number = number(list, "start", isReversed ? list.childrenSize() : 1);
        var text = new StringBuilder("\n");
        String indent = String.valueOf(SPACE).repeat(2 * listDepth++);
        for (Node child : list.childNodes()) {
            if (!(child instanceof Element item && item.nameIs("li"))) {
                text.append(text(child));
                continue;
            }
            number = number(item, "value", number);
            String mark = list.nameIs("ol")
                    ? NumberFormats.written(number, LIST_TYPES.getOrDefault(list.attr("type"), ""), "", omissions) + "."
                    : "-";
            number += isReversed ? -1 : 1;
            String content = collapsed(text(item));
            text.append(content.isEmpty() ? "" : "\n" + indent + mark + " " + content + "\n");
        }
        listDepth--;
        return text + "\n";
    }

    private String table(Element element) {
        List<Element> rows = element.children().stream()
                .flatMap(child -> child.nameIs("tr") ? Stream.of(child) : child.children().stream())
                .filter(row -> row.nameIs("tr")
                        && !isHidden(row)
                        && !(row.parent() instanceof Element group && isHidden(group)))
                .toList();
        // Mails and old pages lay themselves out with tables. Only those of their rows that hold short values are data.
        boolean isLayout = element.attr("role").equals("presentation")
                || rows.stream().noneMatch(row -> row.children().stream().anyMatch(cell -> cell.nameIs("th")))
                        && (element.selectFirst("> * table") != null
                                || tableDepth > 0 && rows.stream().allMatch(row -> row.childrenSize() <= 1));
        var table = new Table();
        var text = new StringBuilder(element.select("> caption").text()).append('\n');
        var covered = new HashMap<Integer, Span>();
        int index = 0;
        tableDepth++;
        for (Element row : rows) {
            List<String> values = new ArrayList<>();
            for (Element cell : row.children()) {
                cover(table, covered, index);
                if (cell.nameIs("td") || cell.nameIs("th")) {
                    var span = new Span(number(cell, "colspan", 1), index + number(cell, "rowspan", 1));
                    covered.put(table.column(), span);
                    values.add(collapsed(text(cell)));
                    table.cell(values.getLast().replace(SPACE, ' ').replace(LINE, '\n'), span.columns());
                }
            }
            cover(table, covered, index++);
            String line = table.endRow();
            text.append(!isLayout || areValues(values) ? line : String.join("\n", values) + "\n");
        }
        tableDepth--;
        return "\n" + text;
    }

    private static boolean areValues(List<String> cells) {
        return cells.stream().filter(cell -> !cell.isEmpty()).count() > 1
                && cells.stream()
                        .allMatch(cell -> cell.length() <= MAX_VALUE
                                && !STRUCTURE.matcher(cell).find());
    }

    private static boolean isHidden(Element element) {
        return element.hasAttr("hidden") && !element.attr("hidden").equals("until-found")
                || HIDDEN.matcher(element.attr("style")).find();
    }

    private record Span(int columns, int endRow) {}

    private static void cover(Table table, Map<Integer, Span> covered, int row) {
        while (covered.get(table.column()) instanceof Span span && span.endRow() > row) {
            table.cellFromAbove(span.columns());
        }
    }

    private static int number(Element element, String attribute, int otherwise) {
        String value = element.attr(attribute).strip();
        return value.matches("\\d{1,6}") ? Integer.parseInt(value) : otherwise;
    }
}
