package shoal.verticles.hub;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.Stream;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** The files of a Llama of one layer with random BF16 weights, in two parts with an index. */
public final class SmallCheckpoint {
    private static final int WIDTH = 32;
    private static final int VOCABULARY = 258;

    private SmallCheckpoint() {}

    public static Map<String, byte[]> files(long seed) {
        var layer = new TreeMap<String, List<Integer>>();
        Stream.of("self_attn.q", "self_attn.k", "self_attn.v", "self_attn.o", "mlp.gate", "mlp.up", "mlp.down")
                .forEach(name -> layer.put("model.layers.0." + name + "_proj.weight", List.of(WIDTH, WIDTH)));
        Stream.of("layers.0.input_layernorm", "layers.0.post_attention_layernorm", "norm")
                .forEach(name -> layer.put("model." + name + ".weight", List.of(WIDTH)));
        var files = new TreeMap<String, byte[]>();
        var index = new TreeMap<String, String>();
        for (Map<String, List<Integer>> part :
                List.of(Map.of("model.embed_tokens.weight", List.of(VOCABULARY, WIDTH)), layer)) {
            String name = "model-0000" + (files.size() + 1) + "-of-00002.safetensors";
            files.put(name, safetensors(part, new SplittableRandom(seed)));
            part.keySet().forEach(tensor -> index.put(tensor, name));
        }
        files.put("model.safetensors.index.json", JsonMapper.shared().writeValueAsBytes(Map.of("weight_map", index)));
        Map.of(
                        "config.json",
                        """
                {"architectures": ["LlamaForCausalLM"], "model_type": "llama", "hidden_size": 32, "intermediate_size": 32,
                 "num_hidden_layers": 1, "num_attention_heads": 1, "max_position_embeddings": 128, "rms_norm_eps": 1e-5,
                 "vocab_size": 258, "tie_word_embeddings": true, "bos_token_id": 257, "eos_token_id": 257}""",
                        "tokenizer_config.json",
                        "{\"chat_template\": \"Q: {{ messages[0].content }}\"}",
                        "tokenizer.json",
                        tokenizer())
                .forEach((name, text) -> files.put(name, text.getBytes(StandardCharsets.UTF_8)));
        return files;
    }

    /** Each byte has its own value as its id, and "ab" has 256. */
    private static String tokenizer() {
        ObjectNode vocabulary = JsonMapper.shared().createObjectNode();
        int standIn = 256;
        for (int value = 0; value < 256; value++) {
            boolean printable = (value > 32 && value < 127) || (value > 160 && value != 173);
            vocabulary.put(Character.toString(printable ? value : standIn++), value);
        }
        return """
                {"added_tokens": [{"id": 257, "content": "<end>", "special": true}], "decoder": {"type": "ByteLevel"},
                 "pre_tokenizer": {"type": "ByteLevel", "add_prefix_space": false, "use_regex": true},
                 "model": {"type": "BPE", "merges": ["a b"], "vocab": %s}}""".formatted(vocabulary.put("ab", 256));
    }

    private static byte[] safetensors(Map<String, List<Integer>> shapes, SplittableRandom random) {
        var header = new TreeMap<String, Object>();
        int end = 0;
        for (var tensor : shapes.entrySet()) {
            int begin = end;
            end += tensor.getValue().stream().reduce(Short.BYTES, (a, b) -> a * b);
            header.put(
                    tensor.getKey(),
                    new TreeMap<>(
                            Map.of("dtype", "BF16", "shape", tensor.getValue(), "data_offsets", List.of(begin, end))));
        }
        byte[] json = JsonMapper.shared().writeValueAsBytes(header);
        ByteBuffer file = ByteBuffer.allocate(Long.BYTES + json.length + end)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(json.length)
                .put(json);
        while (file.hasRemaining()) {
            file.putShort((short) (Float.floatToRawIntBits(random.nextFloat(-0.5f, 0.5f)) >>> 16));
        }
        return file.array();
    }
}
