package shoal.bench.documents;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A web page of made-up sentences and rows, so that its right text is known. */
final class Source {
    private static final List<String> WORDS = List.of(
            ("the a of and to in not harbour ferry office tenant payment valve winter first notice shall may before after "
                            + "insurance garden difficult water council repair every building agreement is was receives opens 12 340 Monday")
                    .split(" "));
    private static final String LINES = "style='border-bottom:1px solid #888'";

    final String name;
    final List<String> sentences = new ArrayList<>();
    final List<List<String>> rows = new ArrayList<>();
    private final StringBuilder html = new StringBuilder();
    private final Random random;

    private Source(String name, Random random) {
        this.name = name;
        this.random = random;
        html.append(
                "<!doctype html><meta charset=utf-8><title>Sample</title><style>body,td,th,p{font-family:'Liberation "
                        + (random.nextBoolean() ? "Serif" : "Sans") + "';font-size:" + random.nextInt(9, 13)
                        + "pt}</style><h1>Sample</h1>");
    }

    static List<Source> all(long seed) {
        var random = new Random(seed);
        return List.of(
                new Source("prose", random).prose(20, "left"),
                new Source("justified", random).prose(12, "justify"),
                new Source("two columns", random)
                        .prose(1, "left")
                        .columns(2)
                        .prose(18, "justify")
                        .endColumns()
                        .prose(1, "left"),
                new Source("three columns", random).columns(3).prose(9, "left").endColumns(),
                new Source("table in a column", random)
                        .columns(2)
                        .prose(3, "left")
                        .figures(6, "width=100%")
                        .prose(5, "left")
                        .endColumns(),
                new Source("sidebar", random)
                        .add("<div style='float:right;width:30%;margin:8px 20px;padding:8px;background:#eee'>")
                        .prose(1, "left")
                        .add("</div>")
                        .prose(6, "left"),
                new Source("statement", random)
                        .prose(1, "left")
                        .statement(70, 2, "width=100%", "")
                        .prose(1, "left"),
                new Source("ruled statement", random)
                        .statement(50, 14, "width=100% border=1 cellspacing=0 cellpadding=3", "valign=top")
                        .prose(1, "left"),
                new Source("lined statement", random)
                        .prose(1, "left")
                        .statement(14, 16, "width=80% cellspacing=0 cellpadding=4", LINES),
                new Source("wrapped statement", random)
                        .statement(14, 16, "width=80% cellpadding=4", "valign=top")
                        .prose(1, "left"),
                new Source("tight figures", random)
                        .prose(1, "left")
                        .figures(10, "")
                        .prose(1, "left")
                        .figures(8, "border=1 cellspacing=0"),
                new Source("ruled text cells", random)
                        .textCells("border=1 cellspacing=0 cellpadding=4")
                        .prose(1, "left"),
                new Source("text cells", random).prose(1, "left").textCells("cellpadding=6"),
                new Source("lists", random).list("ol").prose(1, "left").list("ul"));
    }

    String html() {
        return html.toString();
    }

    private Source add(String markup) {
        html.append(markup);
        return this;
    }

    private String words(int count) {
        return random.ints(count, 0, WORDS.size()).mapToObj(WORDS::get).collect(Collectors.joining(" "));
    }

    private String phrase(int most) {
        return "The " + words(random.nextInt(1, most + 1));
    }

    /** A browser draws a positioned word after all others. */
    private String sentence() {
        String sentence = "The " + words(random.nextInt(5, 18)) + ".";
        sentences.add(sentence);
        return sentence.replace(" not ", " <b style='position:relative'>not</b> ")
                        .replace("ferry", "<i>ferry</i>")
                        .replace("notice", "<u>notice</u>")
                + " ";
    }

    private Source prose(int paragraphs, String align) {
        for (int i = 0; i < paragraphs; i++) {
            add("<p align=" + align + ">"
                    + Stream.generate(this::sentence)
                            .limit(random.nextInt(2, 7))
                            .collect(Collectors.joining()) + "</p>");
        }
        return this;
    }

    private Source list(String tag) {
        return add(Stream.generate(() -> "<li>" + sentence() + sentence())
                .limit(6)
                .collect(Collectors.joining("", "<" + tag + ">", "</" + tag + ">")));
    }

    /** LibreOffice knows the element, and Chromium the style. */
    private Source columns(int count) {
        return add("<multicol cols=" + count + " gutter=20 style='display:block;columns:" + count + "'>");
    }

    private Source endColumns() {
        return add("</multicol>");
    }

    private void row(String cell, String... cells) {
        rows.add(List.of(cells));
        add("<tr style='break-inside:avoid'>");
        Stream.of(cells)
                .forEach(text -> add("<" + cell + (text.matches("[\\d,]+\\.\\d\\d") ? " align=right>" : ">") + text));
    }

    private String sum() {
        return String.format(Locale.ROOT, "%,.2f", Math.pow(10, 4 * random.nextDouble()));
    }

    private Source statement(int count, int words, String table, String cell) {
        add("<table " + table + ">").row("th align=left " + cell, "Date", "Item", "Paid out", "Paid in", "Balance");
        for (int i = 0; i < count; i++) {
            boolean isOut = random.nextInt(4) > 0;
            row(
                    "td " + cell,
                    (1 + i % 28) + ".05.2026",
                    phrase(words),
                    isOut ? sum() : "",
                    isOut ? "" : sum(),
                    random.nextBoolean() ? sum() : "");
        }
        return add("</table>");
    }

    private Source figures(int count, String table) {
        add("<table " + table + ">").row("th", "Kind", "Count", "Price");
        for (int i = 0; i < count; i++) {
            row("td", words(1), random.nextInt(4) == 0 ? "" : String.valueOf(random.nextInt(500)), sum());
        }
        return add("</table>");
    }

    private Source textCells(String table) {
        add("<table width=100% " + table + ">").row("th", "Subject", "Rule", "Remark");
        for (int i = 0; i < 7; i++) {
            row("td valign=top", phrase(2), phrase(30) + ".", random.nextInt(4) == 0 ? "" : phrase(30) + ".");
        }
        return add("</table>");
    }
}
