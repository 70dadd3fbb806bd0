package shoal.verticles.api.generation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.text.grammar.JsonSchemaGrammar;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestWarnings;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

class StructuredOutputParserTest {
    @ParameterizedTest
    @CsvSource(delimiter = '~', textBlock = """
            {"json_schema":SCHEMA}
            {"json_schema":SCHEMA,"guided_json":SCHEMA}
            {"response_format":{"type":"json_schema","json_schema":{"name":"n","schema":SCHEMA}}}
            {"response_format":{"type":"json_schema","schema":SCHEMA}}
            {"response_format":{"type":"json_object","schema":SCHEMA}}
            {"response_format":{"type":"json_object","json_schema":{"schema":SCHEMA}}}
            """)
    void everyFormGivesTheSameGrammar(String body) {
        assertEquals(JsonSchemaGrammar.gbnf(Map.of("enum", List.of(7))), read(body));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '~', textBlock = """
            {"response_format":SCHEMA}                                      ~ directly in response_format; send
            {"response_format":{"type":"json_schema","json_schema":SCHEMA}} ~ directly in response_format.json_schema; send
            {"response_format":{"type":"json_object","json_schema":SCHEMA}} ~ directly in response_format.json_schema; send
            {"response_format":{"type":"json_schema"}}                      ~ has no schema; send
            {"response_format":{"type":"text","schema":SCHEMA}}             ~ in response_format.schema would have no effect; send
            {"format":SCHEMA}                                               ~ in format would have no effect; send
            {"text":{"format":{"schema":SCHEMA}}}                           ~ in text.format.schema would have no effect; send
            {"json_schema":{"name":"n","schema":SCHEMA}}                    ~ give only what stands under
            """)
    void aSchemaInTheWrongPlaceIsToldSo(String body, String expected) {
        String message = assertThrows(ApiException.class, () -> read(body)).getMessage();
        assertTrue(message.contains(expected), message);
    }

    private static String read(String body) {
        return StructuredOutputParser.read(
                (ObjectNode) JsonMapper.shared().readTree(body.replace("SCHEMA", "{\"enum\":[7]}")),
                new RequestWarnings());
    }
}
