package shoal.verticles.api.openai;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.EnumMap;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.verticles.api.generation.GenerationRequest;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestWarnings;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** What a request's fields come to, and which are refused. */
final class CompletionRequestTest {
    private static GenerationRequest read(String fields) {
        return CompletionRequest.completion(
                        (ObjectNode) JsonMapper.shared().readTree("{\"prompt\":\"x\",\"seed\":7" + fields + "}"),
                        new RequestWarnings())
                .request();
    }

    @Test
    void everyStepOfSamplingCanBeAskedFor() {
        String all = """
                ,"temperature":0.5,"top_k":40.0,"top_p":0.9,"min_p":0.05,"typical_p":0.8,
                "repeat_last_n":-1,"repeat_penalty":1.5,"frequency_penalty":0.25,"presence_penalty":-1,
                "dry_multiplier":0.8,"dry_base":2,"dry_allowed_length":3,"dry_penalty_last_n":100,
                "dry_sequence_breakers":["\\n","."],"xtc_probability":0.5,"xtc_threshold":0.2,
                "mirostat":2,"mirostat_tau":4,"mirostat_eta":0.2,"logit_bias":{"5":-100},
                "grammar":"root ::= \\"yes\\"","logprobs":3""";
        assertEquals(
                new Sampling(
                        0.5f,
                        40,
                        0.9f,
                        0.05f,
                        0.8f,
                        new Sampling.Penalties(-1, 1.5f, 0.25f, -1),
                        new Sampling.Dry(0.8f, 2, 3, 100, List.of("\n", ".")),
                        new Sampling.Xtc(0.5f, 0.2f),
                        new Sampling.Mirostat(4, 0.2f),
                        List.of(new Sampling.Bias(5, -100)),
                        "root ::= \"yes\"",
                        null,
                        3,
                        7),
                read(all).sampling());
    }

    @Test
    void whatIsLeftOutNullOrTurnedOffChangesNothing() {
        var plain = new Sampling(1, 0, 1, 0, 7);
        assertEquals(plain, read("").sampling());
        assertEquals(plain, read("""
                ,"typical_p":null,"mirostat":0,"mirostat_tau":5,"grammar":"","json_schema":null,"logit_bias":null,
                "response_format":{"type":"text"},"top_n_sigma":-1,"dynatemp_range":0,"ignore_eos":false,"other":1""").sampling());
    }

    @Test
    void theModelsRecommendationsFillInWhatTheRequestLeavesOut() {
        var values = new EnumMap<SamplingValues.Setting, Float>(SamplingValues.Setting.class);
        float[] numbers = {0.6f, 20, 0.95f, 0.01f, 0.3f, 0.4f, 32, 1.1f, 2, 3, 0.7f};
        for (SamplingValues.Setting setting : SamplingValues.Setting.values()) {
            values.put(setting, numbers[setting.ordinal()]);
        }
        var recommended = new SamplingValues(values);

        GenerationRequest few = read(",\"top_k\":0,\"top_p\":null,\"mirostat_tau\":4");
        assertEquals(
                new Sampling(0.6f, 0, 0.95f, 0.01f, 7)
                        .withXtc(new Sampling.Xtc(0.3f, 0.4f))
                        .withPenalties(new Sampling.Penalties(32, 1.1f, 0, 0))
                        .withMirostat(new Sampling.Mirostat(4, 0.7f)),
                few.chosen().over(recommended).applyTo(few.sampling()));

        GenerationRequest all = read("""
                ,"temperature":1,"top_k":0,"top_p":1,"min_p":0,"xtc_probability":0,"xtc_threshold":0.1,
                "repeat_last_n":64,"repeat_penalty":1,"mirostat":0""");
        assertEquals(new Sampling(1, 0, 1, 0, 7), all.chosen().over(recommended).applyTo(all.sampling()));
    }

    @Test
    void aSeedOfMinusOneIsDrawn() {
        long seed = read(",\"seed\":-1").sampling().seed();
        assertNotEquals(-1, seed);
        assertNotEquals(seed, read(",\"seed\":-1").sampling().seed());
    }

    @Test
    void aSchemaMayComeInEachOfItsForms() {
        String schema = "{\"type\":\"object\",\"properties\":{\"age\":{\"type\":\"integer\"}}}";
        String grammar = read(",\"json_schema\":" + schema).sampling().grammar();
        assertTrue(grammar.contains("age"), grammar);
        for (String format : List.of(
                "{\"type\":\"json_schema\",\"json_schema\":{\"schema\":" + schema + "}}",
                "{\"type\":\"json_object\",\"schema\":" + schema + "}")) {
            assertEquals(
                    grammar, read(",\"response_format\":" + format).sampling().grammar());
        }
    }

    @ParameterizedTest(name = "{0}")
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
        "dry_multiplier":"x"         | dry_multiplier        | dry_multiplier is "x", allowed are 0.0..100.0
        "repeat_penalty":0           | repeat_penalty        | repeat_penalty is 0, allowed are 0.01..100.0
        "repeat_last_n":1.5          | repeat_last_n         | repeat_last_n is 1.5, allowed are -1..
        "typical_p":2                | typical_p             | typical_p is 2, allowed are 0.0..1.0
        "mirostat":1                 | mirostat              | mirostat is 1, allowed are 0 and 2
        "mirostat_eta":true          | mirostat_eta          | mirostat_eta is true
        "xtc_probability":-1         | xtc_probability       | xtc_probability is -1
        "dry_sequence_breakers":"a"  | dry_sequence_breakers | it must be a list of texts
        "dry_sequence_breakers":[""] |                       | a DRY sequence breaker is empty
        "grammar":["a"]              | grammar               | it must be a text in GBNF
        "grammar":"a","json_schema":{} | grammar             | only one can say
        "json_schema":{"not":{}}     | json_schema           | json_schema: the JSON schema's 'not' can't be kept to
        "response_format":"json"     | response_format       | response_format is "json", it must be an object
        "response_format":{"type":"json_schema"} | response_format | response_format has no schema
        "logit_bias":[[5,1]]         | logit_bias            | it must be an object from token ids
        "logit_bias":{"5":200}       | logit_bias            | logit_bias of token 5 is 200, allowed are -100..100
        "logit_bias":{"the":1}       | logit_bias            | 'the', which is no token id
        "logit_bias":{"-1":1}        |                       | token of a logit bias is -1
        "truncation_side":"up"       | truncation_side       | allowed are left, and for a text right
        "stop_token_ids":["a"]       | stop_token_ids        | it must be a list of token ids
        "guided_choice":"a"          | guided_choice         | it must be a list of texts
        """)
    void whatIsWrongIsNamed(String field, String parameter, String message) {
        var refused = assertThrows(ApiException.class, () -> read("," + field));
        assertEquals(400, refused.status());
        assertEquals(parameter, refused.parameter());
        assertTrue(String.valueOf(refused.getMessage()).contains(message), refused.getMessage());
    }
}
