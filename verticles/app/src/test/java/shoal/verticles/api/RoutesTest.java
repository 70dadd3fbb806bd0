package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.wire.Role;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.launcher.LocalSwarm;
import shoal.verticles.launcher.Machine;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The routes on a real swarm in this process, whose node has a shorter context than the model. Bodies are written with single quotes. */
@Timeout(180)
final class RoutesTest {
    private static final JsonMapper JSON = JsonMapper.shared();
    private static final String TEMPLATE =
            "{% for m in messages %}{% if m.content == 'raise' %}{{ raise_exception('not this') }}{% endif %}[{{ m.role }}]{{ m.content }}\n{% endfor %}{% if add_generation_prompt %}[assistant]{% endif %}";

    private static HttpClient http;
    private static LocalSwarm swarm;
    private static URI base;
    private static String otherApi;

    @BeforeAll
    static void start(@TempDir Path directory) throws Exception {
        Path seeds = Files.createDirectory(directory.resolve("seeds"));
        writeModel(seeds.resolve("Stories-Q8_0.gguf"), TEMPLATE);
        writeModel(seeds.resolve("other.gguf"), TEMPLATE + "{# other #}");
        http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
        swarm = new LocalSwarm(Environment.ofProcess(), directory, "test");
        Consumer<ProfileReader> apart = reader -> Stream.of(
                        "cluster.name=routes",
                        "cluster.port=15801",
                        "quic.port=0",
                        "api.port=0",
                        "compute.device=cpu",
                        "compute.threads=1")
                .forEach(reader::set);
        swarm.start(Role.RENDEZVOUS, "rendezvous", apart.andThen(reader -> reader.set("store.seedDirectory=" + seeds)));
        swarm.start(Role.NODE, "node", apart.andThen(reader -> reader.set("compute.contextLength=400")));
        Machine coordinator = swarm.start(
                Role.COORDINATOR,
                "coordinator",
                apart.andThen(reader -> reader.set("coordinator.model=Stories-Q8_0.gguf")));
        Machine other = swarm.start(
                Role.COORDINATOR, "other", apart.andThen(reader -> reader.set("coordinator.model=other.gguf")));
        swarm.awaitServing(coordinator);
        swarm.awaitServing(other);
        otherApi = other.api();
        base = URI.create(coordinator.api());
    }

    @AfterAll
    static void stop() {
        http.shutdownNow();
        swarm.close();
    }

    private static void writeModel(Path model, String template) throws IOException {
        byte[] file = Files.readAllBytes(Path.of(
                System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf"));
        Gguf gguf = GgufReader.read(MemorySegment.ofArray(file));
        var metadata = new LinkedHashMap<>(gguf.metadata());
        metadata.put("tokenizer.chat_template", new MetadataValue.Text(template));
        Files.write(model, GgufWriter.write(metadata, gguf.tensors()).header());
        Files.write(model, Arrays.copyOfRange(file, (int) gguf.dataOffset(), file.length), StandardOpenOption.APPEND);
    }

    @Test
    void eachChoiceIsWhatItsPromptAndSeedGiveAlone() throws Exception {
        JsonNode ids = ask("/tokenize", "{'content':'Leo','add_special':true}").path("tokens");
        JsonNode all = complete("'prompt':['Once'," + ids + "],'n':2,'seed':5,'stop':''");
        var alone = new ArrayList<String>();
        for (String fields : List.of("'Once','seed':5", "'Once','seed':6", "'Leo','seed':5", "'Leo','seed':6")) {
            alone.add(complete("'prompt':" + fields).at("/choices/0/text").asString());
        }
        assertEquals(alone, all.findValuesAsString("text"));
        assertEquals(4, Set.copyOf(alone).size());
        assertEquals(64, all.at("/usage/completion_tokens").asInt());
    }

    @Test
    void anEchoScoresThePromptAsGeneratingItDid() throws Exception {
        JsonNode generated = complete("'prompt':'Zoé 🐟 said','temperature':0,'logprobs':2,'echo':true,'max_tokens':4")
                .at("/choices/0");
        String text = generated.path("text").asString();
        JsonNode scored = complete("'logprobs':2,'echo':true,'max_tokens':0,'prompt':" + generated.path("text"))
                .at("/choices/0");
        assertEquals(generated, scored);
        assertTrue(scored.at("/logprobs/token_logprobs/0").isNull());
        int last = scored.at("/logprobs/tokens").size() - 1;
        assertEquals(
                scored.at("/logprobs/tokens/" + last).asString(),
                text.substring(text.offsetByCodePoints(
                        0, scored.at("/logprobs/text_offset/" + last).asInt())));
    }

    @ParameterizedTest
    @ValueSource(longs = {-1, 0, 32_000, 9_007_199_254_740_991L})
    void aLimitIsCutToTheContext(long limit) throws Exception {
        JsonNode answer = complete("'logit_bias':{'2':-100},'temperature':0,'prompt':" + Collections.nCopies(396, 300)
                + ",'max_tokens':" + limit);
        assertEquals(4, answer.at("/usage/completion_tokens").asInt(), answer::toString);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        /v1/chat/completions | /error/message | maximum context length is 400 tokens | /error/code | model_not_found
        /v1/responses        | /error/message | maximum context length is 400 tokens | /error/code | model_not_found
        /v1/messages         | /error/message | prompt is too long                   | /error/type | not_found_error
        /api/chat            | /error         | maximum context length is 400 tokens | /error      | is not served
        """)
    void errorsHaveTheClientsForm(String path, String message, String tooLong, String code, String notFound)
            throws Exception {
        String body = "{'stream':true,'input':'TEXT','messages':[{'role':'user','content':'TEXT'}]}";
        assertError(400, message, tooLong, send(path, body.replace("TEXT", "a ".repeat(600))));
        assertError(400, message, "not this", send(path, body.replace("TEXT", "raise")));
        assertError(400, message, "no JSON", send(path, "{"));
        assertError(404, code, notFound, send(path, "{'model':'stor'}"));
    }

    @Test
    void aResponseGoesOnWithAnotherModel() throws Exception {
        String body = "{'temperature':0,'max_output_tokens':4,'model':'%s',%s}";
        while (send("/v1/responses", body.formatted("other", "'input':'a'")).statusCode() != 200
                || send(otherApi + "/responses", body.formatted("stories", "'input':'a'"))
                                .statusCode()
                        != 200) {
            Thread.onSpinWait(); // The coordinators find each other in the DHT.
        }
        JsonNode first = ask("/v1/responses", body.formatted("default", "'input':'Once'"));
        for (String next : List.of(
                "'input':'Then','previous_response_id':" + first.path("id"),
                "'input':[{'id':" + first.at("/output/0/id") + "},{'role':'user','content':'Then'}]")) {
            JsonNode other = ask("/v1/responses", body.formatted("other", next));
            JsonNode same = ask("/v1/responses", body.formatted("default", next));
            assertEquals("other.gguf", other.path("model").asString());
            assertEquals(same.at("/usage/input_tokens"), other.at("/usage/input_tokens"));
            assertEquals(same.at("/output/0/content"), other.at("/output/0/content"));
        }
        String unknown = "'input':'a','previous_response_id':'resp_" + new UUID(1, 2) + "'";
        assertError(
                400,
                "/error/code",
                "previous_response_not_found",
                send("/v1/responses", body.formatted("other", unknown)));
    }

    private static String turns(int first) {
        var turns = new StringBuilder("[{'role':'system','content':'Be kind.'}");
        for (int i = first; i < 40; i++) {
            turns.append(",{'role':'user','content':'Q" + i + "'},{'role':'assistant','content':'A" + i + "'}");
        }
        return turns + ",{'role':'user','content':'End'}]";
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
        /api/chat            | messages | 'truncate':null             | 'truncate':false        | 396 | /message/content           | /prompt_eval_count
        /v1/responses        | input    | 'truncation':'auto'         | 'truncation':'disabled' | 396 | /output/0/content/0/text   | /usage/input_tokens
        /v1/chat/completions | messages | 'truncate_prompt_tokens':-1 | 'n':1                   | 396 | /choices/0/message/content | /usage/prompt_tokens
        /v1/chat/completions | messages | 'truncate_prompt_tokens':99 | 'n':1                   | 99  | /choices/0/message/content | /usage/prompt_tokens
        """)
    void aLongChatLosesItsOldestTurnsAndSaysSo(
            String path, String field, String on, String off, int limit, String text, String count) throws Exception {
        String body = "{'stream':false,'temperature':0,'max_tokens':4,'" + field + "':%s,%s}";
        assertEquals(400, send(path, body.formatted(turns(0), off)).statusCode());
        JsonNode cut = ask(path, body.formatted(turns(0), on));
        assertEquals("truncated", cut.at("/warnings/0/code").asString(), cut::toString);
        int first =
                Integer.parseInt(cut.at("/warnings/0/message").asString().replaceAll(".*: (\\d+) of its 82 .*", "$1"))
                        / 2;
        JsonNode rest = ask(path, body.formatted(turns(first), on));
        assertEquals(List.of(rest.at(text), rest.at(count)), List.of(cut.at(text), cut.at(count)));
        assertFalse(rest.has("warnings"), rest::toString);
        assertTrue(cut.at(count).asInt() <= limit, cut::toString);
        JsonNode more = ask("/v1/messages/count_tokens", "{'messages':" + turns(first - 1) + "}");
        assertTrue(more.path("input_tokens").asInt() > limit, "no more is left out than must be");
    }

    @Test
    void aTextIsTruncatedOnEitherSideAndAQuestionNever() throws Exception {
        String fields = "'temperature':0,'max_tokens':4,'prompt':";
        String cut = fields + "[1,300,301,302,303],'truncate_prompt_tokens':3,'logprobs':0";
        assertEquals(
                complete(fields + "[1,302,303],'logprobs':0").path("choices"),
                complete(cut).path("choices"));
        assertEquals(
                complete(fields + "[1,300,301],'logprobs':0").path("choices"),
                complete(cut + ",'truncation_side':'right'").path("choices"));
        assertError(
                400,
                "/error/message",
                "truncate_prompt_tokens is 3",
                send("/v1/chat/completions", "{'truncate_prompt_tokens':3,'messages':" + turns(39) + "}"));
    }

    @Test
    void aRequestChoosesWhichTokensEndIt() throws Exception {
        String ending = "'prompt':'Once','max_tokens':3,'logit_bias':{'2':100,'300':50}";
        assertEquals(0, complete(ending).at("/usage/completion_tokens").asInt());
        assertEquals(
                3,
                complete(ending + ",'ignore_eos':true")
                        .at("/usage/completion_tokens")
                        .asInt());
        JsonNode stopped =
                complete(ending + ",'ignore_eos':true,'stop_token_ids':[300]").at("/choices/0");
        assertEquals(
                "stop",
                stopped.path("finish_reason").asString() + stopped.path("text").asString());
        assertError(
                400,
                "/error/message",
                "ignore_eos",
                send("/v1/completions", "{'prompt':'a','ignore_eos':true,'guided_choice':['a']}"));
        assertEquals(
                "Zoé 🐟",
                complete("'prompt':'Once','guided_choice':['Zoé 🐟']")
                        .at("/choices/0/text")
                        .asString());
    }

    @Test
    void anImageThatTheModelCannotSeeBlocksOnlyItsOwnMessage() throws Exception {
        String body = "{'stream':false,'max_tokens':1,'messages':[{'role':'user','content':'a','images':['AAAA']}%s]}";
        assertError(400, "/error", "picture 1", send("/api/chat", body.formatted("")));
        assertError(
                400,
                "/error",
                "picture 1",
                send("/api/chat", body.formatted(",{'role':'assistant','content':'It is'}")));
        JsonNode later = ask("/api/chat", body.formatted(",{'role':'user','content':'b'}"));
        assertEquals("unreadable", later.at("/warnings/0/code").asString(), later::toString);
        JsonNode cut =
                ask("/api/chat", body.formatted(turns(0).replaceAll("^.|.$", ",") + "{'role':'user','images':[]}"));
        assertEquals(List.of("truncated"), cut.findValuesAsString("code"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "default", "stories", "Stories-Q8_0.gguf:latest", "hf.co/owner/Stories-GGUF:Q8_0"})
    void aModelIsFoundAsPeopleNameIt(String name) throws Exception {
        assertEquals(
                400,
                ask("/api/show", "{'model':'" + name + "'}")
                        .at("/model_info/llama.context_length")
                        .asInt());
    }

    @ParameterizedTest
    @CsvSource({
        "/v1/models,/data/0/context_length",
        "/props,/default_generation_settings/n_ctx",
        "/api/ps,/models/0/context_length"
    })
    void theContextLengthIsTold(String path, String field) throws Exception {
        String body = http.send(
                        HttpRequest.newBuilder(base.resolve(path)).build(), HttpResponse.BodyHandlers.ofString())
                .body();
        assertEquals(400, JSON.readTree(body).at(field).asInt());
    }

    @Test
    void tokensTurnBackIntoTheirText() throws Exception {
        assertEquals(
                "Zoé 🐟",
                ask("/detokenize", ask("/tokenize", "{'content':'Zoé 🐟'}").toString())
                        .path("content")
                        .asString()
                        .strip());
        assertError(400, "/error/message", "0..1023", send("/detokenize", "{'tokens':[1024]}"));
        assertError(
                400,
                "/error/code",
                "context_length_exceeded",
                send("/v1/completions", "{'prompt':['a'," + Collections.nCopies(400, 5) + "]}"));
    }

    /** Each value of a body is replaced in turn by each kind of value. The bias names no token, so nothing is generated. */
    @ParameterizedTest
    @ValueSource(strings = {"""
        /v1/chat/completions {'messages':[{'role':'user','content':[{'type':'text','text':'a'}]},
        {'role':'assistant','reasoning_content':'a','tool_calls':[{'id':'1','function':{'name':'f','arguments':'{}'}}]},
        {'role':'tool','tool_call_id':'1','content':'b'}],'tool_choice':{'function':{'name':'f'}},
        'tools':[{'function':{'name':'f','strict':true,'parameters':{'properties':{'a':{'type':'string'}}}}}],
        'reasoning_effort':'low','max_tokens':1,'n':1,'continue_final_message':false}""", """
        /v1/responses {'instructions':'a','input':[{'role':'user','content':[{'text':'a'}]},
        {'type':'function_call','call_id':'1','name':'f','arguments':'{}'},
        {'type':'function_call_output','call_id':'1','output':'b'}],'previous_response_id':null,
        'tools':[{'type':'function','name':'f','parameters':{}}],'tool_choice':'auto','text':{'format':{'type':'text'}}}""", """
        /v1/messages {'system':[{'text':'a'}],'messages':[
        {'role':'assistant','content':[{'type':'tool_use','id':'1','name':'f','input':{}}]},
        {'role':'user','content':[{'type':'tool_result','tool_use_id':'1','content':'b'}]}],
        'tools':[{'name':'f','input_schema':{}}],'tool_choice':{'type':'any'},'thinking':{'type':'enabled'}}""", """
        /api/chat {'messages':[{'role':'assistant','tool_calls':[{'function':{'name':'f','arguments':{}}}]},
        {'role':'tool','content':'b','images':[]}],'options':{'num_predict':1},'format':'json','think':true}"""})
    @Tag("deep")
    @Tag("clients")
    void noValueOfTheWrongKindIsAServerError(String request) throws Exception {
        String[] words = request.split(" ", 2);
        var body = (ObjectNode) JSON.readTree(words[1].replace('\'', '"'));
        var bodies = new ArrayList<String>();
        vary(
                body,
                () -> bodies.add(body.deepCopy()
                        .set("logit_bias", JSON.createObjectNode().put("9999", 1))
                        .toString()));
        var faults = new ArrayList<String>();
        for (String varied : bodies) {
            HttpResponse<String> answer = send(words[0], varied);
            if (answer.statusCode() >= 500 || answer.body().matches("(?s).*(java\\.|Exception|Cannot invoke).*")) {
                faults.add(varied + " gives " + answer.body());
            }
        }
        assertEquals(List.of(), faults);
    }

    private static void vary(JsonNode parent, Runnable visit) {
        List<String> names = List.copyOf(parent.propertyNames());
        List<JsonNode> values = List.copyOf(parent.values());
        for (int i = 0; i < values.size(); i++) {
            for (JsonNode other : ((ArrayNode) JSON.readTree("[null, -7, \"\", [null], {}]")).add(values.get(i))) {
                if (parent instanceof ObjectNode object) {
                    object.set(names.get(i), other);
                } else {
                    ((ArrayNode) parent).set(i, other);
                }
                visit.run();
            }
            vary(values.get(i), visit);
        }
    }

    private static void assertError(int status, String field, String text, HttpResponse<String> answer) {
        assertEquals(status, answer.statusCode(), answer::body);
        assertTrue(JSON.readTree(answer.body()).at(field).asString().contains(text), answer::body);
    }

    private static JsonNode complete(String fields) throws Exception {
        return ask("/v1/completions", "{" + fields + "}");
    }

    private static JsonNode ask(String path, String body) throws Exception {
        HttpResponse<String> answer = send(path, body);
        assertEquals(200, answer.statusCode(), answer::body);
        return JSON.readTree(answer.body());
    }

    private static HttpResponse<String> send(String path, String body) throws Exception {
        return http.send(
                HttpRequest.newBuilder(base.resolve(path))
                        .header("Content-Type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofString(body.replace('\'', '"')))
                        .build(),
                HttpResponse.BodyHandlers.ofString());
    }
}
