package shoal.verticles.document;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.document.MadeWord.font;
import static shoal.verticles.document.MadeWord.item;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** {@code PrintedWordIT} holds generated documents to what LibreOffice prints. */
final class WordTextTest {
    private static final String ONE_LIST =
            "<abstractNum abstractNumId='0'>%s</abstractNum><num numId='1'><abstractNumId val='0'/></num>";

    private static Document read(MadeWord file) {
        return WordText.of(file.bytes(), Pages.ALL);
    }

    private static String text(String body) {
        return read(new MadeWord(body)).text();
    }

    @Test
    void aDocumentIsReadAsWordShowsIt() throws Exception {
        byte[] file = new MadeWord("""
        <p><pPr><pStyle val='H'/></pPr>«Lease»</p>
        <p>«Do »<ins>«not »</ins><del>«ever »</del>«pass 10»<r><rPr><vertAlign val='superscript'/></rPr><t>5</t></r>
        <r><rPr><vanish/></rPr><t>hidden</t></r><r><footnoteReference id='7'/><endnoteReference id='7'/></r></p>%s
        <tbl><tr><tc><tcPr><gridSpan val='2'/></tcPr><p>«Out»</p></tc><tc><p>«In»</p></tc></tr>
        <tr><tc><p/></tc><tc><p><r><fldChar fldCharType='begin'><ffData><checkBox><checked/></checkBox></ffData></fldChar></r></p></tc>
        <tc><p>«9»</p></tc></tr></tbl>
        <p><r><lastRenderedPageBreak/><drawing><docPr descr='A plan'/><blip/></drawing></r></p>""".formatted(item(1, 0, "Rent") + item(1, 1, "Cold") + item(1, 0, "Pets")))
                .with("styles", "<style styleId='H'><pPr><outlineLvl val='0'/></pPr></style>")
                .with("footnotes", "<footnote id='7'><p>«A litre.»</p></footnote>")
                .with("endnotes", "<endnote id='7'><p>«Or so.»</p></endnote>")
                .with("numbering", ONE_LIST.formatted("""
        <lvl ilvl='0'><start val='4'/><lvlText val='%1.'/></lvl>
        <lvl ilvl='1'><start val='1'/><numFmt val='lowerLetter'/><lvlText val='%1%2)'/></lvl>"""))
                .bytes();

        assertEquals(new Document("""
        # Lease
        Do not pass 10⁵[^1][^i]
        [^1]: A litre.
        [^i]: Or so.
        4. Rent
          4a) Cold
        5. Pets

        | Out | [as left] | In |
        | | [x] | 9 |

        [picture: A plan]

        [Not read: pictures.]""", 2, List.of("Not read: pictures."), null), DocumentReader.read(file, Pages.ALL));
        assertTrue(WordText.of(file, new Pages("1")).text().endsWith("[Not read: pictures.]"));
        assertEquals(
                DocumentFault.DAMAGED,
                WordText.of(Arrays.copyOf(file, 200), Pages.ALL).fault());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        Symbol          | m  | µ
        Symbol          | \uF06D | µ
        Symbol          | ³  | ≥
        Symbol          | μ  | μ
        Wingdings       | þo | ☑☐
        Wingdings       | Ÿ  | •
        Wingdings 2     | R£ | ☑☐
        Webdings        | a  | ✔
        Zapf Dingbats   | 4  | ✔
        Segoe UI Symbol | m☒ | m☒
        Calibri         | m  | m
        """)
    void aSignIsReadWithItsFont(String font, String typed, String shown) {
        assertEquals(shown, text("<p><r>%s<t>%s</t></r></p>".formatted(font(font), typed)));
        assertEquals(
                shown,
                read(new MadeWord("<p>«" + typed + "»</p>")
                                .with(
                                        "styles",
                                        "<style type='paragraph' default='1' styleId='N'>" + font(font) + "</style>"))
                        .text());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
        <r><sym font='Symbol' char='006D'/></r>                                      | µ
        <fldSimple instr='SYMBOL 109 \\f Symbol'/>                                   | µ
        «10»<r><rPr><position val='6'/></rPr><t>5</t></r>                            | 10⁵
        <r><ruby><rt>«かん»</rt><rubyBase>«漢»</rubyBase></ruby></r>                 | 漢(かん)
        <r><pict><shape><textpath string='DRAFT'/></shape></pict></r>                | DRAFT
        <r><AlternateContent><Choice Requires='new'><odd/></Choice><Fallback><t>😊</t></Fallback></AlternateContent></r> | 😊
        <oMath><eqArr><e>«x=1»</e><e>«2x=y»</e></eqArr></oMath>                      | $\\begin{aligned}x=1 \\\\ 2x=y\\end{aligned}$
        <oMath><d><e><f><fPr><type val='noBar'/></fPr><num>«6»</num><den>«2»</den></f></e></d></oMath> | $\\binom{6}{2}$
        <oMath><d><e><f><num>«6»</num><den>«2»</den></f></e></d></oMath>             | $(\\frac{6}{2})$
        <oMath>«x-»<bar><barPr><pos val='top'/></barPr><e>«x»</e></bar></oMath>      | $x-\\overline{x}$
        <oMath><sSup><e>«ab»</e><sup>«2»</sup></sSup><rad><deg>«3»</deg><e>«8»</e></rad></oMath> | ${ab}^{2}\\sqrt[3]{8}$
        """)
    void whatIsKnownGivesNoWarning(String xml, String text) {
        assertEquals(new Document(text, 1, List.of(), null), read(new MadeWord("<p>" + xml + "</p>")));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
        <future>«b»</future>                                      | [not read]b | content of an unknown kind (future)
        <oMath><future/></oMath>                                  | $[not read]$ | content of an unknown kind (future)
        <r><rPr><rFonts ascii='Runes'/></rPr><t>m</t></r>         | �           | characters that their font does not name (Runes)
        <r><sym font='Odd&#9;One' char='F041'/></r>               | �           | characters that their font does not name (Odd One)
        <r><drawing><chart/></drawing></r>                        | [not read]  | charts or drawings
        <r><fldChar fldCharType='begin'/><instrText>EQ \\f(1,2)</instrText><fldChar fldCharType='end'/></r> | [not read] | fields whose value the file does not hold (EQ)
        """)
    void whatIsUnknownIsToldToTheUserAndTheModel(String xml, String mark, String what) {
        String warning = "Not read: " + what + ".";
        assertEquals(
                new Document("a" + mark + "\n\n[" + warning + "]", 1, List.of(warning), null),
                read(new MadeWord("<p>«a»" + xml + "</p>")
                        .with("fontTable", "<font name='Runes'><charset val='02'/></font>")));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        russianLower         | 3    | %1)    | в) a          | 0
        ideographTraditional | 2    | %1方   | 乙方 a        | 0
        upperRoman           | 1994 | %1     | MCMXCIV a     | 0
        ordinalText          | 2    | $%1    | $Second a     | 0
        bullet               | 1    | ☒      | ☒ a           | 0
        bullet               | 1    | •      | - a           | 0
        bahtText             | 2    | %1     | 2 a           | 1
        ideographTraditional | 11   | %1     | 11 a          | 1
        """)
    void aListCountsInItsOwnSigns(String format, int start, String label, String text, int warnings) {
        Document read = read(new MadeWord(item(1, 0, "a"))
                .with(
                        "numbering",
                        ONE_LIST.formatted("<lvl ilvl='0'><start val='%d'/><numFmt val='%s'/><lvlText val='%s'/></lvl>"
                                .formatted(start, format, label))));
        assertEquals(text, read.text().lines().findFirst().orElseThrow());
        assertEquals(warnings, read.warnings().size());
    }

    @Test
    void aListStyleNumbersLevelsThatAreSkippedOrCountOn() {
        assertEquals(
                "1.1 a\n2 b\n  2.2 c",
                read(new MadeWord(item(2, 1, "a") + item(2, 0, "b") + item(2, 1, "c"))
                                .with("styles", "<style styleId='L'><pPr><numPr><numId val='1'/></numPr></pPr></style>")
                                .with("numbering", ONE_LIST.formatted("""
        <lvl ilvl='0'><start val='1'/><lvlText val='%1'/></lvl>
        <lvl ilvl='1'><start val='1'/><lvlRestart val='0'/><lvlText val='%1.%2'/></lvl>""") + """
        <abstractNum abstractNumId='1'><numStyleLink val='L'/></abstractNum><num numId='2'><abstractNumId val='1'/></num>"""))
                        .text());
    }

    @Test
    void aCellKeepsItsLinesAndItsSpanDownwards() {
        assertEquals("| 12<br>500 | shut |\n| | shut |\n| | |", text("""
        <tbl><tr><tc><p>«12»</p><p>«500»</p></tc><tc><tcPr><vMerge val='restart'/></tcPr><p>«shut»</p></tc></tr>
        <tr><tc><p/></tc><tc><tcPr><vMerge/></tcPr><p/></tc></tr><tr><tc><p/></tc><tc><p/></tc></tr></tbl>"""));
    }

    @Test
    void onlyTheHeadersThatAPageShowsAreRead() {
        String section = """
        <sectPr><headerReference type='first' r:id='header1'/><headerReference type='default' r:id='header2'/>
        <footerReference type='even' r:id='footer1'/>%s</sectPr>""";
        assertEquals(
                List.of("usual\n\na", "first\n\na"),
                List.of("", "<titlePg/>").stream()
                        .map(titled -> read(new MadeWord("<p>«a»</p>" + section.formatted(titled))
                                        .with("header1", "<p>«first»</p>")
                                        .with("header2", "<p>«usual»</p>")
                                        .with("header3", "<p>«left over»</p>")
                                        .with("footer1", "<p>«even»</p>"))
                                .text())
                        .toList());
    }

    @ParameterizedTest
    @CsvSource({"''", "<r><lastRenderedPageBreak/></r>"})
    void aPageBreakCountsOnceWithOrWithoutWordsOwnMark(String mark) {
        byte[] file = new MadeWord("""
        <p>«1»<r><br type='page'/></r></p><p>%s«2»</p><p><pPr><pageBreakBefore/><sectPr/></pPr>%1$s«3»</p>
        <p><pPr><sectPr/></pPr>%1$s«4»</p><p>«5»</p><sectPr><type val='continuous'/></sectPr>""".formatted(mark)).bytes();
        assertEquals(
                List.of("1 of 4.] 1", "2 of 4.] 2", "3 of 4.] 3", "4 of 4.] 4 5"),
                IntStream.rangeClosed(1, 4)
                        .mapToObj(page -> WordText.of(file, new Pages("" + page))
                                .text()
                                .replace("[Only page ", "")
                                .replaceAll("\\s+", " "))
                        .toList());
    }

    @Test
    void pagesThatAreOnlyEstimatedAreCalledSo() {
        byte[] file = new MadeWord("<p>«A line.»</p>".repeat(500)).bytes();
        assertEquals(List.of(), WordText.of(file, Pages.ALL).warnings());
        assertEquals(1, WordText.of(file, new Pages("2")).warnings().size());
    }

    @Test
    void whatAWebAppEmbedsIsReadOrItsRemedyNamed() {
        var file = new MadeWord("<altChunk r:id='chunk'/>");
        for (String chunk : List.of(
                "<p>Fähre</p>",
                "Fähre",
                "MIME-Version: 1.0\nContent-Type: text/html\nContent-Transfer-Encoding: quoted-printable\n\n<p>F=C3=A4hre")) {
            assertEquals(
                    "Fähre",
                    read(file.withChunk(chunk.getBytes(StandardCharsets.UTF_8))).text());
        }
        assertEquals(
                "Fähre",
                read(file.withChunk(new MadeWord("<p>«Fähre»</p>").bytes())).text());
        assertEquals(
                DocumentFault.NO_KNOWN_CONTENT,
                read(file.withChunk("{\\rtf1 a}".getBytes(StandardCharsets.UTF_8)))
                        .fault());
    }

    @Test
    void otherArchivesAreNamedAndEntitiesAreNotExpanded() {
        byte[] entity = "<!DOCTYPE a [<!ENTITY e 'x'>]><a><t>&e;</t></a>".getBytes(StandardCharsets.UTF_8);
        Map.of(
                        "xl/workbook.xml", DocumentFault.SPREADSHEET,
                        "ppt/presentation.xml", DocumentFault.OFFICE,
                        "a.txt", DocumentFault.ARCHIVE,
                        "word/document.xml", DocumentFault.DAMAGED)
                .forEach((name, fault) -> assertEquals(
                        fault,
                        WordText.of(MadeWord.zip(Map.of(name, entity)), Pages.ALL)
                                .fault()));
    }
}
