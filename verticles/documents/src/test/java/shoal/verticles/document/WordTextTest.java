package shoal.verticles.document;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import org.junit.jupiter.api.Test;

final class WordTextTest {
    /** @param parts names and XML in turn, in which braces stand for a run of text */
    private static byte[] zip(String... parts) throws IOException {
        var file = new ByteArrayOutputStream();
        try (var zip = new ZipOutputStream(file)) {
            for (int i = 0; i < parts.length; i += 2) {
                zip.putNextEntry(new ZipEntry(parts[i]));
                zip.write(parts[i + 1]
                        .replace("{", "<r><t>")
                        .replace("}", "</t></r>")
                        .getBytes(StandardCharsets.UTF_8));
            }
        }
        return file.toByteArray();
    }

    @Test
    void aDocumentIsReadAsWordShowsIt() throws Exception {
        String item = "<p><pPr><numPr><ilvl val='%d'/><numId val='1'/></numPr></pPr>{%s}</p>";
        byte[] file = zip(
                "word/document.xml",
                """
        <document><body>
        <p><pPr><pStyle val='H'/></pPr>{Lease}</p>
        <p>{Do }<ins>{not }</ins><del>{ever }</del>{pass 10}<r><rPr><vertAlign val='superscript'/></rPr><t>5</t></r>
        <r><rPr><vanish/></rPr><t>hidden</t></r><r><footnoteReference id='7'/></r></p>%s
        <tbl><tr><tc><tcPr><gridSpan val='2'/></tcPr><p>{Out}</p></tc><tc><p>{In}</p></tc></tr>
        <tr><tc><p/></tc><tc><p><r><fldChar><ffData><checkBox><checked/></checkBox></ffData></fldChar></r></p></tc><tc><p>{9}</p></tc></tr></tbl>
        <p><r><lastRenderedPageBreak/><drawing><docPr descr='A plan'/><blip/></drawing></r></p>
        </body></document>""".formatted(item.formatted(0, "Rent") + item.formatted(1, "Cold") + item.formatted(0, "Pets")),
                "word/styles.xml",
                "<styles><style styleId='H'><pPr><outlineLvl val='0'/></pPr></style></styles>",
                "word/footnotes.xml",
                "<footnotes><footnote id='7'><p>{A litre.}</p></footnote></footnotes>",
                "word/numbering.xml",
                """
        <numbering><num numId='1'><abstractNumId val='0'/></num><abstractNum abstractNumId='0'>
        <lvl ilvl='0'><start val='4'/><lvlText val='%1.'/></lvl><lvl ilvl='1'><numFmt val='lowerLetter'/><lvlText val='%1%2)'/></lvl>
        </abstractNum></numbering>""");

        assertEquals(new Document("""
        # Lease
        Do not pass 10⁵[^1]
        [^1]: A litre.
        4. Rent
          4a) Cold
        5. Pets

        | Out | | In |
        | | [x] | 9 |

        [picture: A plan]

        [Not read: pictures.]""", 2, List.of("Not read: pictures."), null), DocumentReader.read(file, Pages.ALL));
        assertEquals(
                DocumentFault.DAMAGED,
                WordText.of(Arrays.copyOf(file, 200), Pages.ALL).fault());
    }

    @Test
    void otherArchivesAreNamedAndEntitiesAreNotExpanded() throws IOException {
        assertEquals(
                DocumentFault.SPREADSHEET,
                WordText.of(zip("xl/workbook.xml", ""), Pages.ALL).fault());
        assertEquals(
                DocumentFault.ARCHIVE, WordText.of(zip("a.txt", ""), Pages.ALL).fault());
        assertEquals(
                DocumentFault.DAMAGED,
                WordText.of(zip("word/document.xml", "<!DOCTYPE a [<!ENTITY e 'x'>]><a>{&e;}</a>"), Pages.ALL)
                        .fault());
    }
}
