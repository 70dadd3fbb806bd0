package shoal.verticles.document;

import static shoal.verticles.document.MadeWord.font;

import java.util.List;
import java.util.Random;

/** A seeded Word document with lists, tables, fonts, sections and headers. Each word occurs once, and no page runs over. */
public final class RandomWord {
    /** How the words of headers and footers begin, and those of cells. */
    public static final String MARGIN = "margin";

    public static final String CELL = "cell";

    /** Those that LibreOffice has too, and prints from left to right. Its lists stay short enough for each. */
    private static final List<String> FORMATS = List.of(
            ("decimal decimal decimalZero lowerLetter upperLetter lowerRoman upperRoman russianLower russianUpper ordinal"
                            + " cardinalText ordinalText chineseCounting japaneseCounting koreanCounting aiueoFullWidth"
                            + " irohaFullWidth ganada ideographTraditional ideographZodiac")
                    .split(" "));

    private static final int LISTS = 4;
    private static final int LEVELS = 3;
    private static final int PAGES = 4;

    private final Random random;
    private final int[] items = new int[LISTS + 1];
    private int words;

    public RandomWord(long seed) {
        random = new Random(seed);
    }

    public byte[] bytes() {
        var body = new StringBuilder();
        for (int page = 0; page < PAGES; page++) {
            body.append(
                    page % 2 == 0
                            ? paragraph("")
                            : oneOf(
                                    paragraph("<pageBreakBefore/>"),
                                    "<p><r><br type='page'/></r></p>" + paragraph("")));
            for (int block = 0; block < 9; block++) {
                body.append(block == 4 ? table() : random.nextInt(4) == 0 ? fonts() : item());
            }
            body.append(page == 1 ? paragraph(section(0)) : page == 3 ? paragraph("") + section(1) : "");
        }
        var file = new MadeWord(body.toString())
                .with("numbering", numbering())
                .with("settings", oneOf("", "<evenAndOddHeaders/>"))
                .with("styles", """
        <docDefaults><rPrDefault>%s</rPrDefault></docDefaults>
        <style type='paragraph' styleId='Greek'><name val='Greek'/>%s</style>
        <style type='paragraph' styleId='Heir'><name val='Heir'/><basedOn val='Greek'/></style>
        <style type='character' styleId='Sign'><name val='Sign'/>%2$s</style>
        <style type='numbering' styleId='Clauses'><name val='Clauses'/><pPr><numPr><numId val='9'/></numPr></pPr></style>""".formatted(font("Liberation Serif"), font("Symbol")));
        for (int i = 0; i < 6; i++) {
            file.with("header" + i, "<p>«" + word(MARGIN) + "»</p>")
                    .with("footer" + i, "<p>«" + word(MARGIN) + "»</p>");
        }
        return file.bytes();
    }

    private String oneOf(String... choices) {
        return choices[random.nextInt(choices.length)];
    }

    private String word(String start) {
        return start + words++ + ";";
    }

    private String paragraph(String properties) {
        return "<p><pPr>" + properties + "</pPr>«" + word("text") + "»</p>";
    }

    private String section(int number) {
        var xml = new StringBuilder("<sectPr>");
        List<String> types = List.of("default", "first", "even");
        for (String kind : List.of("header", "footer")) {
            for (int type = 0; type < types.size(); type++) {
                xml.append(
                        "<%sReference type='%s' r:id='%1$s%d'/>".formatted(kind, types.get(type), 3 * number + type));
            }
        }
        return xml + oneOf("", "<titlePg/>") + "</sectPr>";
    }

    private String item() {
        int list = 1 + random.nextInt(LISTS);
        return items[list]++ < 6 ? MadeWord.item(list, random.nextInt(LEVELS), word("item")) : paragraph("");
    }

    /** List 3 takes its levels from a list style, and list 4 starts at a number of its own. */
    private String numbering() {
        var xml = new StringBuilder();
        for (int list = 1; list <= LISTS; list++) {
            xml.append("<abstractNum abstractNumId='" + list + "'>" + (list == 3 ? "<styleLink val='Clauses'/>" : ""));
            for (int level = 0; level < LEVELS; level++) {
                xml.append(
                        "<lvl ilvl='%d'><start val='%d'/><numFmt val='%s'/><suff val='space'/><lvlText val='%s'/></lvl>"
                                .formatted(
                                        level,
                                        1 + random.nextInt(3),
                                        FORMATS.get(random.nextInt(FORMATS.size())),
                                        oneOf("(%" + (level + 1) + ")", "%1.%2.%3.".substring(0, 3 * level + 3))));
            }
            xml.append("</abstractNum>");
        }
        return xml + """
        <abstractNum abstractNumId='9'><numStyleLink val='Clauses'/></abstractNum>
        <num numId='1'><abstractNumId val='1'/></num><num numId='2'><abstractNumId val='2'/></num>
        <num numId='3'><abstractNumId val='9'/></num>
        <num numId='4'><abstractNumId val='4'/><lvlOverride ilvl='0'><startOverride val='4'/></lvlOverride></num>
        <num numId='9'><abstractNumId val='3'/></num>""";
    }

    private String fonts() {
        String plain = font("Liberation Serif");
        return "<p><pPr>" + oneOf("", "<pStyle val='Greek'/>", "<pStyle val='Heir'/>") + "</pPr><r>" + plain + "<t>"
                + random.nextInt(1000) + "</t></r><r>"
                + oneOf("", plain, font("Symbol"), "<rPr><rStyle val='Sign'/></rPr>", "<rPr><vanish/></rPr>")
                + oneOf("<t>m</t>", "<t>a</t>", "<sym font='Symbol' char='006D'/>")
                + "</r><r>" + plain + "<t>" + word("g") + "</t></r></p>";
    }

    private String table() {
        var xml = new StringBuilder("<tbl><tblGrid>" + "<gridCol w='2500'/>".repeat(3) + "</tblGrid>");
        for (int row = 0; row < 3; row++) {
            boolean goesOn = row > 0 && random.nextBoolean();
            xml.append("<tr>")
                    .append(goesOn ? "<tc><tcPr><vMerge/></tcPr><p/></tc>" : cell("<vMerge val='restart'/>"))
                    .append(random.nextInt(3) == 0 ? cell("<gridSpan val='2'/>") : cell("") + cell(""))
                    .append("</tr>");
        }
        return xml + "</tbl>";
    }

    private String cell(String properties) {
        return "<tc><tcPr>" + properties + "</tcPr><p>«" + word(CELL) + "»</p>"
                + oneOf("", "<p>«" + word(CELL) + "»</p>") + "</tc>";
    }
}
