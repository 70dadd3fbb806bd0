package shoal.verticles.document;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** Plants a word in each part of a random file. Each must come out in the text or in a warning. */
final class PlantedWordsTest {
    private static final int ROUNDS = 300;

    /** A part holds a word at its {@code W}, and further parts at its {@code *}. */
    private static final List<String> HTML = List.of(
            "<p>W</p>",
            "<div>* W *</div>",
            "<blockquote>*W</blockquote>",
            "<h2>W</h2>",
            "<ul><li>*<li>W</ul>",
            "<table><caption>W</caption><tr><th>W<th>W<tr><td>*<td>W<tfoot><tr><td colspan=2>W</table>",
            "<table role=presentation><tr><td>*<td>*<tr><td>W</table>",
            "<table><tr><td>*</table>",
            "<table>W<tr>W<td>W</table>",
            "<details><summary>W</summary>*</details>",
            "<figure><img alt=W><figcaption>W</figcaption></figure>",
            "<pre>W</pre>",
            "<dl><dt>W<dd>*</dl>",
            "<input value=W> <textarea>W</textarea>",
            "<select><option selected>W</select>",
            "<q>W</q>",
            "<ruby>W <rt>W</rt></ruby>",
            "<noscript>W</noscript>",
            "<x-card>*</x-card>",
            "<math alttext=W></math>");

    private static final List<String> MAIL = List.of(
            "Content-Type: text/plain\n\nW",
            "Content-Type: text/html\n\n<p>W",
            "Content-Type: text/calendar\n\nBEGIN:VEVENT\nSUMMARY:W\nLOCATION:W\nATTENDEE;CN=\"W\":mailto:W\nCOMMENT:a\n  W\nEND:VEVENT",
            "Content-Type: application/pdf; name=W\n\nx",
            "Content-Type: text/plain\nContent-Disposition: attachment; filename=W\n\nx",
            "Content-Type: message/rfc822\n\nFrom: W\nReply-To: W\nTo: W\nTo: W\nBcc: W\nSubject: W\n*",
            "Content-Type: multipart/mixed; boundary=B\n\n--B\n*\n--B\n*\n--B--",
            "Content-Type: multipart/related; boundary=B\n\n--B\n*\n--B\n*\n--B\nContent-Type: image/png; name=W\n\nx\n--B--",
            "Content-Type: multipart/signed; boundary=B\n\n--B\n*\n--B\nContent-Type: application/pgp-signature\n\nx\n--B\n*\n--B--",
            "Content-Type: multipart/alternative; boundary=B\n\n--B\n\nthe same\n--B\nContent-Type: text/html\n\n<p>W\n--B\n"
                    + "Content-Type: text/calendar\n\nLOCATION:W\n--B\nContent-Type: application/x-new; name=W\n\nx\n--B--",
            "Content-Type: multipart/alternative; boundary=B\n\n--B\n\nW\n--B\nContent-Type: text/html\n\n<p>\n--B--");

    private static final List<String> WORD = List.of(
            "<p>«W»</p>",
            "<p><ins>«W»</ins><hyperlink>« W»</hyperlink><smartTag>« W»</smartTag></p>",
            "<tbl><tr><tc>*</tc><tc><p>«W»</p></tc></tr></tbl>",
            "<sdt><sdtContent>*</sdtContent></sdt>",
            "<customXml>*</customXml>",
            "<p><fldSimple instr='AUTHOR'>«W»</fldSimple></p>",
            "<p><r><pict><txbxContent>*</txbxContent></pict></r></p>");

    private static final List<String> ANNOTATIONS = List.of(
            "/Text /Contents(W)",
            "/FreeText /Contents(W)",
            "/Highlight /Contents(W)",
            "/Widget /FT/Tx /T(a) /V(W)",
            "/Widget /FT/Ch /T(b) /V(W)");

    private static final List<String> TEXT = List.of(
            "W\n*",
            "![W](data:image/png;base64," + "A".repeat(500) + ") W *",
            "\"image/png\": \"iVBORw0KGgo" + "A/".repeat(300) + "\\n\", W *",
            "/9j/" + ("A".repeat(76) + "\n").repeat(9) + "W *",
            "W");

    private final Random random = new Random(20270105);
    private final List<String> planted = new ArrayList<>();
    private int boundaries;

    private String made(List<String> parts, int depth) {
        List<String> allowed =
                parts.stream().filter(part -> depth > 0 || !part.contains("*")).toList();
        String part =
                allowed.get(random.nextInt(allowed.size())).replaceAll("(?<=boundary=|--)B", "b" + boundaries++ + "x");
        return Pattern.compile("\\*|(?<![\\w/])W(?!\\w)").matcher(part).replaceAll(place -> {
            if (place.group().equals("*")) {
                return Matcher.quoteReplacement(made(parts, depth - 1));
            }
            planted.add("word" + planted.size() + "z");
            return planted.getLast();
        });
    }

    private void check(Supplier<String> source, Function<String, Document> reader) {
        for (int round = 0; round < ROUNDS; round++) {
            planted.clear();
            String file = source.get();
            Document read = reader.apply(file);
            String all = read.text() + read.warnings();
            assertEquals(
                    List.of(),
                    planted.stream().filter(word -> !all.contains(word)).toList(),
                    () -> file + "\ngave " + read);
        }
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    @Test
    void aWebPage() {
        check(() -> "<p>a</p>" + made(HTML, 4), html -> WebPage.of(bytes(html), Pages.ALL));
    }

    @Test
    void aMail() {
        check(() -> "From: a\n" + made(MAIL, 3), mail -> Mail.of(bytes(mail), Pages.ALL));
    }

    @Test
    void aWordDocument() {
        check(() -> String.join("\0", made(WORD, 3), made(WORD, 1), made(WORD, 1), made(WORD, 1)), all -> {
            String[] parts = all.split("\0");
            String references = "<p><r><footnoteReference id='2'/></r><r><endnoteReference id='2'/></r>"
                    + "<r><commentReference id='2'/></r></p>";
            return WordText.of(
                    new MadeWord(parts[0] + references)
                            .with("footnotes", "<footnote id='2'>" + parts[1] + "</footnote>")
                            .with("endnotes", "<endnote id='2'>" + parts[2] + "</endnote>")
                            .with("comments", "<comment id='2'>" + parts[3] + "</comment>")
                            .bytes(),
                    Pages.ALL);
        });
    }

    @Test
    void aPdf() {
        Supplier<String> line =
                () -> made(List.of(MadePdf.line(random.nextInt(500), 30 * planted.size() + 40, "W")), 0);
        check(
                () -> line.get() + line.get() + "\0" + line.get() + "\0<</Type/Annot /Rect[104 "
                        + (300 + random.nextInt(300)) + " 200 620] /Subtype" + made(ANNOTATIONS, 0) + ">>",
                all -> {
                    String[] parts = all.split("\0");
                    return PdfText.of(
                            MadePdf.of(
                                    List.of(MadePdf.stream("", parts[0] + "/X Do")),
                                    "/AcroForm<</Fields[3 0 R]>>",
                                    "/XObject<</X 4 0 R>>",
                                    "/Annots[3 0 R]",
                                    List.of(parts[2], MadePdf.stream("/Subtype/Form /BBox[0 0 612 792]", parts[1]))),
                            Pages.ALL);
                });
    }

    @Test
    void aTextAroundPictures() {
        check(() -> made(TEXT, 4), text -> {
            Document read = PlainText.of(bytes(text), Pages.ALL);
            assertFalse(read.text().contains("AAAA") || read.text().contains("A/A/"), read::text);
            assertEquals(read.text().equals(text), read.warnings().isEmpty());
            return read;
        });
    }
}
