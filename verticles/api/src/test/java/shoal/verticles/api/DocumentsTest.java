package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.api.ScriptedCoordinator.json;

import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.verticles.api.ScriptedCoordinator.Outcome;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.json.JsonMapper;

/** One server reads each file once, however many tests send it. */
@Timeout(120)
final class DocumentsTest {
    private static final byte[] FILE = pdf("High tide???>>>");
    private static final String PDF = Base64.getEncoder().encodeToString(FILE);
    private static final String SCAN = Base64.getEncoder().encodeToString(pdf(" "));
    private static ScriptedCoordinator server;

    @BeforeAll
    static void start() {
        server = new ScriptedCoordinator();
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    private static Outcome ask(String route, String part, String after) {
        return server.post(
                route,
                json("{'" + (route.equals("/v1/responses") ? "input" : "messages") + "':[{'role':'user','content':["
                        + part + "]}" + after + "]}"));
    }

    private static String first(Outcome outcome) {
        assertEquals(200, outcome.status(), outcome::body);
        var chat = outcome.asked().getFirst() instanceof JobMessage.Tokenize count
                ? (JobMessage.Prompt.Chat) count.prompt()
                : outcome.chat();
        return JsonMapper.shared().valueToTree(chat.messages()).at("/0/content").asString();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
        /v1/chat/completions      | {'type':'file','file':{'filename':'T','file_data':'data:application/pdf;base64,%s'}}
        /v1/responses             | {'type':'input_file','filename':'T','file_data':'%s'}
        /v1/messages              | {'type':'document','title':'T','source':{'type':'base64','media_type':'application/pdf','data':'%s'}}
        /v1/messages/count_tokens | {'type':'document','title':'T','source':{'type':'base64','data':'%s'}}
        /v1/messages              | {'type':'tool_result','tool_use_id':'a','content':[{'type':'document','title':'T','source':{'data':'%s'}}]}
        /v1/chat/completions      | {'type':'resource','resource':{'uri':'T','blob':'%s'}}
        """)
    void aPdfIsReadInEachVendorsPart(String route, String part) {
        assertEquals("T\nHigh tide???>>>", first(ask(route, part.formatted(PDF), "")));
        Outcome scan = ask(route, part.formatted(SCAN), "");
        assertEquals(part.contains("tool_result") ? 200 : 400, scan.status());
        assertTrue(scan.body().contains("the file has no text that can be read"), scan::body);
        assertTrue(first(ask(
                        route,
                        part.formatted(SCAN),
                        ",{'role':'assistant','content':'a'},{'role':'user','content':'q'}"))
                .contains("(T) is left out: the file has no text"));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
        /v1/chat/completions | {'type':'file','file':{'file_id':'file-1'}}
        /v1/responses        | {'type':'input_file','file_id':'file-1'}
        /v1/responses        | {'type':'input_file','file_url':'https://example.org/a.pdf'}
        /v1/messages         | {'type':'document','source':{'type':'url','url':'https://example.org/a.pdf'}}
        /v1/messages         | {'type':'document','source':{'type':'file','file_id':'file-1'}}
        """)
    void aFileThatLiesElsewhereIsRefused(String route, String part) {
        Outcome outcome = ask(route, part, "");
        assertEquals(400, outcome.status());
        assertTrue(outcome.body().contains("Send the file itself, in base64."), outcome::body);
    }

    @Test
    void aFileIsJudgedByItsContentAndAGuessIsTold() {
        String part = "{'type':'file','file':{'filename':'a.pdf','file_data':'%s'}}";
        Outcome text = ask(
                "/v1/chat/completions",
                part.formatted(
                        Base64.getEncoder().encodeToString("Käse;4 €".getBytes(Charset.forName("windows-1252")))),
                "");
        assertEquals("a.pdf\nKäse;4 €", first(text));
        assertTrue(
                text.json().at("/warnings/0/message").asString().startsWith("a.pdf: It is not in UTF-8"), text::body);
        assertTrue(ask("/v1/chat/completions", part.formatted("iVBORw0KGgo="), "")
                .chat()
                .messages()
                .toString()
                .contains("image_url"));
    }

    @Test
    void pagesCanBeChosen() {
        String body = "{'pages':'%s','data':'"
                + Base64.getEncoder().encodeToString(("a".repeat(2999) + "\nb").getBytes(StandardCharsets.UTF_8))
                + "'}";
        assertEquals(
                "[Only page 2 of 2.]\nb",
                server.post("/v1/shoal/documents", json(body.formatted(" 2 – ")))
                        .json()
                        .path("text")
                        .asString());
        assertTrue(server.post("/v1/shoal/documents", json(body.formatted("3")))
                .body()
                .contains("It has 2 pages."));
        assertTrue(server.post("/v1/shoal/documents", json(body.formatted("2-1")))
                .body()
                .contains("names no pages"));
    }

    @Test
    void aStoredResponseKeepsTheText() {
        String id = ask("/v1/responses", "{'type':'input_file','file_data':'" + PDF + "'}", "")
                .json()
                .path("id")
                .asString();
        assertEquals(
                "High tide???>>>",
                first(server.post("/v1/responses", json("{'input':'q','previous_response_id':'" + id + "'}"))));
    }

    private static Outcome read(String data) {
        return server.post(
                "/v1/shoal/documents",
                JsonMapper.shared().createObjectNode().put("name", "a.pdf").put("data", data));
    }

    @Test
    void theRouteTakesAnyBase64AndNamesTheFileThatItRefuses() {
        for (String data : List.of(
                PDF,
                "data:application/octet-stream;base64," + PDF,
                Base64.getMimeEncoder().encodeToString(FILE),
                Base64.getUrlEncoder().withoutPadding().encodeToString(FILE))) {
            assertEquals(
                    json("{'text':'High tide???>>>','pages':1}"), read(data).json());
        }
        for (String data : List.of("%", "AAEC/w==")) {
            assertEquals(400, read(data).status());
            assertTrue(read(data).body().contains("a.pdf is no"));
        }
        assertTrue(read(SCAN).json().at("/error/message").asString().startsWith("a.pdf has no text"));
        Outcome large = read("JVBERi0x" + "AAAA".repeat(7 << 20));
        assertEquals(413, large.status());
        assertTrue(large.body().contains("a.pdf has more than 20 MiB."), large::body);
    }

    /** It has no table of offsets, which readers rebuild. */
    private static byte[] pdf(String text) {
        return """
                %%PDF-1.4
                1 0 obj <</Type/Catalog /Pages 2 0 R>> endobj
                2 0 obj <</Type/Pages /Kids[3 0 R] /Count 1 /MediaBox[0 0 612 792]>> endobj
                3 0 obj <</Type/Page /Parent 2 0 R /Contents 4 0 R
                /Resources<</Font<</F<</Type/Font /Subtype/Type1 /BaseFont/Helvetica>>>>>>>> endobj
                4 0 obj <</Length %d>> stream
                BT /F 12 Tf 72 700 Td (%s) Tj ET
                endstream endobj
                trailer <</Root 1 0 R>>
                """.formatted(text.length() + 30, text).getBytes(StandardCharsets.ISO_8859_1);
    }
}
