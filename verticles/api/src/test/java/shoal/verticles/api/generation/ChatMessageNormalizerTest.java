package shoal.verticles.api.generation;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;

class ChatMessageNormalizerTest {
    private static ArrayNode messages(String text) {
        return (ArrayNode) JsonMapper.shared()
                .readTree("[" + text.replace('\'', '"').replace("BILL", "x-anthropic-billing-header: cch=1a;") + "]");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
            {'role':'system','content':'BILL\\nBe brief'}                  | {'role':'system','content':'Be brief'}
            {'role':'system','content':[{'text':'BILL'},{'text':'Hi'}]}    | {'role':'system','content':[{'text':'Hi'}]}
            {'role':'system','content':'BILL'},{'role':'user'}             | {'role':'user'}
            {'role':'user','content':'BILL'}                               | {'role':'user','content':'BILL'}
            {'role':'thinking','content':'Hm'},{'role':'assistant'}        | {'role':'assistant','reasoning_content':'Hm'}
            {'role':'thinking','content':'Hm'},{'role':'user'}             | {'role':'user'}
            """)
    void whatAgentsAddLeavesAStablePrompt(String given, String expected) {
        ArrayNode messages = messages(given);
        ChatMessageNormalizer.normalise(messages);
        assertEquals(messages(expected), messages);
    }
}
