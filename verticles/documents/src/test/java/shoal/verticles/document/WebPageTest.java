package shoal.verticles.document;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

final class WebPageTest {
    private static final String SAVED = "<!DOCTYPE html>\n<!-- saved from url=(0020)https://example.org/ -->\n";

    private static Document read(String html) throws Exception {
        return DocumentReader.read(html.getBytes(StandardCharsets.UTF_8), Pages.ALL);
    }

    @Test
    void aSavedPageIsReadAsItShows() throws Exception {
        Document read = read(SAVED + """
        <title>Pool</title><style>p { color: red }</style><script>let a = "<p>no";</script>
        <nav><a href="/">Home</a><a href="/b">Prices</a></nav><h2>Opening
        hours</h2><p hidden>old<p style="display: none">older<p>10<sup>5</sup> l, <s>4</s> 3&nbsp;€
        <ol start=2 type=a><li>Shower<ul><li><input type=checkbox checked> twice</ul><li value=5>Swim</ol>
        <table><tr><th>Day<th>Lane<th>Sauna<tr><td>Mon<td rowspan=2 colspan=2>shut<tr><td>Tue<tr><td>Wed<td>12<br>500<td></table>
        <p>50 <span style="font-family: Symbol">m</span>g <img alt="A map"><img alt=""><pre>if a:
            b</pre><iframe src="x"></iframe>""");

        assertEquals("""
        Pool

        Home Prices

        ## Opening hours
        10⁵ l, ~~4~~ 3 €
        b. Shower
          - [x] twice
        e. Swim
        | Day | Lane | Sauna |
        | Mon | shut | [as left] |
        | Tue | shut | [as left] |
        | Wed | 12<br>500 | |
        50 µg [picture: A map]
        if a:
            b
        [not read]

        [Not read: pictures.]

        [Not read: content of an unknown kind (iframe).]""", read.text());
        assertEquals(
                "It was read as a web page. To send its source, paste that into the message.",
                read.warnings().getLast());
    }

    @Test
    void aPageAsASiteServesItIsReadTooUnlessOnlyScriptsFillIt() throws Exception {
        String script = "<script>" + "function f(){return 1}".repeat(1000) + "</script>";
        assertEquals("Tide", read("<!doctype html>" + script + "<p>Tide").text());
        String menu = "<a class=a href=/a></a>\n".repeat(1000);
        assertEquals("Tide", read("<!doctype html>" + menu + "<p>Tide").text());
        assertEquals(DocumentFault.EMPTY_PAGE, read("<!doctype html>" + script).fault());
    }

    @ParameterizedTest
    @ValueSource(strings = {"<!DOCTYPE html>\n<html>\n", "<div>\n", "Mend this:\n" + SAVED})
    void htmlThatSomebodyWroteStaysCode(String start) throws Exception {
        String code =
                start + "  <p class=\"a\">Tide</p>\n".repeat(5000) + "<img src=\"data:," + "A".repeat(9000) + "\">";
        Document read = read(code);
        assertEquals(code, read.text());
        assertEquals(List.of(), read.warnings());
    }

    @ParameterizedTest
    @CsvSource({"windows-1252, iso-8859-1, 4 €", "KOI8-R, koi8-r, Цена", "UTF-16, unicode, Цена", "UTF-8, latin1, Käse"
    })
    void itsEncodingIsTheNamedOneUnlessItIsUnicode(String encoding, String named, String text) {
        byte[] file = (SAVED + "<meta charset=" + named + "><p>" + text).getBytes(Charset.forName(encoding));
        assertEquals(FileKind.WEB_PAGE, FileKind.of(file));
        assertEquals(text, WebPage.of(file, Pages.ALL).text());
    }
}
