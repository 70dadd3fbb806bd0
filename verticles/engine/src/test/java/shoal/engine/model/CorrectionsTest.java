package shoal.engine.model;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.LinkedHashMap;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;

/** The shapes of published models, and of their neighbours that must keep the bits of Shoal 0.5. */
final class CorrectionsTest {
    private static final String MISTRAL =
            "block_count=32 attention.head_count=32 attention.head_count_kv=8 context_length=32768 rope.freq_base=";

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "gpt-oss    | rope.scaling.type=yarn                                 | true 0.0 0 0.0 0 0 false",
                "gpt-oss    | rope.scaling.type=yarn rope.scaling.yarn_truncate=true | none",
                "qwen3      | rope.scaling.type=yarn                                 | none",
                "mistral4   | block_count=36                                         | false 0.0 0 0.1 0 0 false",
                "mistral4   | attention.temperature_scale=0.1                        | none",
                "phi3       | context_length=4096                                    | false 0.0 2047 0.0 0 0 false",
                "phi3       | context_length=131072 attention.sliding_window=262144  | none",
                "phi3       | context_length=16384 attention.sliding_window=0        | none",
                "starcoder2 | context_length=16384                                   | false 0.0 4096 0.0 0 0 false",
                "llama      | " + MISTRAL + "10000.0                                 | false 0.0 4096 0.0 0 0 false",
                "llama      | " + MISTRAL + "1000000.0                               | none",
                "deepseek2  | expert_used_count=6 expert_count=160                   | false 0.0 0 0.0 8 3 true",
                "deepseek2  | expert_used_count=6 expert_count=64                    | none",
                "deepseek2  | expert_used_count=8 expert_count=256 expert_gating_func=2 | false 0.0 0 0.0 8 4 false",
                "deepseek2  | expert_used_count=8 expert_count=256 expert_gating_func=2 expert_group_count=8 | none",
                "deepseek2  | expert_used_count=8 expert_count=384 rope.scaling.type=yarn | false 1.0 0 0.0 0 0 false"
            })
    void aFileGetsThePublishersValues(String family, String keys, String expected) {
        var metadata = new LinkedHashMap<String, MetadataValue>();
        metadata.put("general.architecture", new MetadataValue.Text(family));
        for (String pair : keys.split(" ")) {
            String value = pair.substring(pair.indexOf('=') + 1);
            metadata.put(
                    family + "." + pair.substring(0, pair.indexOf('=')),
                    value.matches("\\d+")
                            ? new MetadataValue.UInt32(Integer.parseInt(value))
                            : value.contains(".")
                                    ? new MetadataValue.Float32(Float.parseFloat(value))
                                    : value.equals("true")
                                            ? new MetadataValue.Bool(true)
                                            : new MetadataValue.Text(value));
        }
        Corrections found = Corrections.of(GgufWriter.write(metadata, List.of()).gguf());
        assertEquals(
                expected,
                found.equals(Corrections.NONE) ? "none" : found.toString().replaceAll("^\\w+\\[|\\w+=|[,\\]]", ""));
    }
}
