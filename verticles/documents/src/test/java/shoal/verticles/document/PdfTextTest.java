package shoal.verticles.document;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.document.MadePdf.line;
import static shoal.verticles.document.MadePdf.stream;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A PDF is read as it looks. What real programs print is judged by {@code ./shoal bench documents}. */
final class PdfTextTest {
    private static Document read(String page, String inCatalog, String inPage, String... objects) {
        return PdfText.of(MadePdf.of(List.of(stream("", page)), inCatalog, "", inPage, List.of(objects)), Pages.ALL);
    }

    private static String text(String... pages) {
        return PdfText.of(MadePdf.of(List.of(pages)), Pages.ALL).text();
    }

    private static List<String> rows(String... rows) {
        var cells = new ArrayList<String>();
        for (int row = 0; row < rows.length; row++) {
            String[] texts = rows[row].split(";", -1);
            for (int column = 0; column < texts.length; column++) {
                cells.add(line(72 + 170 * column, 700 - 15 * row, texts[column]));
            }
        }
        return cells;
    }

    @Test
    void aWordStaysInItsLineWheneverItIsDrawn() {
        assertEquals(
                "Do not open the valve.\nThank you.",
                text(line(72, 700, "Do ")
                        + line(107, 700, " open the valve.")
                        + line(72, 686, "Thank you.")
                        + line(90, 700, "not")));
    }

    @ParameterizedTest
    @CsvSource({
        "m, AAAAAA+SymbolMT, µ",
        "m, AAAAAA+OpenSymbol, �",
        "m, SegoeUISymbol, m",
        "R, Wingdings2, ☑",
        "\uF052, OpenSymbol, �"
    })
    void theKeyThatWasTypedInASymbolFontIsNoLetter(String named, String font, String shown) {
        assertEquals(shown, Symbols.plain(named, font));
    }

    @Test
    void aTableKeepsItsEmptyCellsInAnyOrderOfDrawing() {
        List<String> cells = rows("Item;Paid out;Paid in", "Bakery;12.40;", "Transfer;;250.00", "Wages;;900.00");
        var random = new Random(1);
        for (int round = 0; round < 50; round++) {
            assertEquals(
                    "| Item | Paid out | Paid in |\n| Bakery | 12.40 | |\n| Transfer | | 250.00 |\n| Wages | | 900.00 |",
                    text(String.join("", cells)),
                    cells::toString);
            Collections.shuffle(cells, random);
        }
    }

    @Test
    void soDoesItsRestOnTheNextPage() {
        assertTrue(text(String.join("", rows("Item;Out;In", "Bakery;12;")), String.join("", rows("Wages;;900")))
                .endsWith("| Wages | | 900 |"));
    }

    @Test
    void columnsOfProseStayWholeThoughDrawnLineByLine() {
        assertEquals(
                "The ferry leaves the north\npier at noon on all days\nbut Sunday.\nA return ticket is good for\na month, and costs twelve\ncrowns.",
                text(String.join(
                        "",
                        rows(
                                "The ferry leaves the north;A return ticket is good for",
                                "pier at noon on all days;a month, and costs twelve",
                                "but Sunday.;crowns."))));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        1 g                                                 | false
        0.99 1 0.98 rg                                      | false
        0 0 0 0 k                                           | false
        /DeviceRGB cs 1 1 1 scn                             | false
        0 0 0.5 rg 60 590 300 40 re f                       | false
        0 g 60 590 300 40 re f 1 g 65 595 290 30 re f       | false
        BT 3 Tr ET                                          | false
        0.8 g                                               | true
        q 1 g Q                                             | true
        0 0 0.5 rg 60 590 300 40 re f 1 g                   | true
        60 590 m 60 650 360 650 360 590 c f 1 g             | true
        30 w 60 604 m 360 604 l S 1 g                       | true
        1 g BT 2 Tr ET                                      | true
        /Pattern cs /P scn                                  | true
        q 300 0 0 40 60 590 cm BI /W 1 /H 1 /BPC 8 /CS /G ID x EI Q 1 g        | true
        q 300 0 0 40 60 590 cm BI /W 1 /H 1 /BPC 8 /CS /G ID x EI Q BT 3 Tr ET | true
        """)
    void textThatNobodySeesIsLeftOutWithANote(String before, boolean isSeen) {
        String text =
                text("BT /F 12 Tf 72 700 Td (Invoice) Tj ET " + before + " BT /F 12 Tf 72 600 Td (approved) Tj ET");
        assertEquals(isSeen, text.contains("approved"), text);
        assertEquals(!isSeen, text.contains("text that the page does not show"), text);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        BT /F 12 Tf 72 700 Td (10) Tj /F 8 Tf 4 Ts (-5) Tj /F 12 Tf 0 Ts ( H) Tj /F 8 Tf -2 Ts (2) Tj ET | 10⁻⁵ H₂
        BT /F 12 Tf 0 1 -1 0 300 100 Tm (up the page) Tj ET                                   | up the page
        BT /F 12 Tf 72 700 Td (bold) Tj 0.3 0 Td (bold) Tj ET                                 | bold
        BT /F 12 Tf 72 700 Td (40 30) Tj ET 72 703 13.3 0.6 re f                              | ~~40~~ 30
        BT /F 12 Tf 72 700 Td (old) Tj ET 1 g 70 695 90 20 re f 0 g BT 72 700 Td (new) Tj ET  | new
        BT /F 12 Tf 72 700 Td (seen) Tj 900 0 Td (off the page) Tj ET                         | seen
        72 699 10 10 re S 74 704 m 76 701 l 80 707 l S BT /F 12 Tf 86 700 Td (yes) Tj ET      | [x] yes
        """)
    void whatPlaceAndStrokesSayIsKept(String page, String expected) {
        assertEquals(expected, text(page));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        /Widget /FT/Tx /T(Text7) /V(640)                                   | 640
        /Widget /FT/Ch /Ff 131072 /T(a) /Opt[[(1)(five)][(3)(twelve)]] /V(3) | twelve
        /Widget /FT/Btn /T(a) /V/Yes /AS/Yes                               | [x]
        /Widget /FT/Btn /T(a) /AS/Off                                      | [ ]
        /Widget /FT/Tx /T(a) /V(hidden) /F 2                               | ___
        /FreeText /Contents(640)                                           | 640
        /Ink                                                               | [handwriting]
        """)
    void whatIsFilledInStandsBesideItsLabel(String annotation, String shown) {
        Document form = read(
                line(72, 700, "Rent: ________") + line(72, 684, "Deposit:"),
                "/AcroForm<</Fields[3 0 R]>>",
                "/Rotate 270 /Annots[3 0 R]",
                "<</Type/Annot /Rect[104 696 200 712] /Subtype" + annotation + ">>");
        assertTrue(form.text().startsWith("Rent: " + shown + "\nDeposit:"), form::toString);
    }

    @Test
    void whatCannotBeReadIsSaid() {
        Document scan = read(
                "q 600 0 0 700 0 60 cm BI /W 1 /H 1 /BPC 8 /CS/G ID x EI Q " + line(72, 20, "Scanned by an app"),
                "",
                "");
        assertEquals(List.of("Not read on page 1: a scan or a picture that fills the page."), scan.warnings());
        assertTrue(scan.text().contains(scan.warnings().getFirst()));
        assertEquals(
                DocumentFault.DYNAMIC_FORM,
                read(line(72, 700, "Please wait"), "/AcroForm<</Fields[] /XFA 3 0 R>>", "", stream("", "<xdp/>"))
                        .fault());
    }
}
