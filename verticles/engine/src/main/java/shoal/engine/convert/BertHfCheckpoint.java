package shoal.engine.convert;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.Set;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.MetadataValue;
import shoal.engine.arch.BertArchitecture;
import shoal.engine.convert.HfTensorMapper.Transform;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Pooling;

/** A BERT checkpoint: an embedding model, or a cross-encoder with its pooler and classifier. */
final class BertHfCheckpoint implements HfCheckpoint {
    private static final String CLASSIFIER = "BertForSequenceClassification";
    private static final Set<String> CLASSES = Set.of("BertModel", "BertForMaskedLM", "BertForPreTraining", CLASSIFIER);
    private static final Set<String> TANH_GELUS = Set.of("gelu_new", "gelu_fast", "gelu_pytorch_tanh");
    private static final int MAX_TOKEN_TYPES = 256;

    private final HfCheckpointFolder folder;
    private final JsonValue config;
    private final boolean ranks;
    private final int layers;
    private final int hidden;
    private final int heads;
    private final int feedForward;
    private final int vocabulary;
    private final int positions;
    private final int tokenTypes;

    BertHfCheckpoint(HfCheckpointFolder folder, JsonValue config) {
        this.folder = folder;
        this.config = config;
        ranks = className(config).equals(CLASSIFIER) && !SentenceTransformersConfig.pools(folder);
        layers = config.get("num_hidden_layers").integer(1, LayerRange.MAX_LAYERS);
        hidden = config.get("hidden_size").integer(1, ModelConfig.MAX_HIDDEN);
        heads = config.get("num_attention_heads").integer(1, ModelConfig.MAX_HEADS);
        feedForward = config.get("intermediate_size").integer(1, ModelConfig.MAX_FEED_FORWARD);
        vocabulary = config.get("vocab_size").integer(1, HfConfigConverter.MAX_VOCABULARY);
        positions = config.get("max_position_embeddings").integer(1, ModelConfig.MAX_CONTEXT, 512);
        tokenTypes = config.get("type_vocab_size").integer(1, MAX_TOKEN_TYPES, 2);
        requireSupported();
    }

    static boolean describes(JsonValue config) {
        String name = className(config);
        return name.isEmpty() ? config.get("model_type").text("").equals("bert") : CLASSES.contains(name);
    }

    private static String className(JsonValue config) {
        List<JsonValue> classes = config.get("architectures").elements();
        return classes.isEmpty() ? "" : classes.getFirst().text();
    }

    private void requireSupported() {
        HfConfigConverter.requireUnquantised(config);
        if (hidden % heads != 0) {
            throw config.get("num_attention_heads").invalid("a divisor of hidden_size (" + hidden + ")");
        }
        if (!hasErfGelu() && !TANH_GELUS.contains(config.get("hidden_act").text())) {
            throw config.get("hidden_act").unsupported("only GELU for BERT");
        }
        if (!config.get("position_embedding_type").text("absolute").equals("absolute")) {
            throw config.get("position_embedding_type").unsupported("only absolute positions for BERT");
        }
        if (config.get("is_decoder").flag(false)) {
            throw config.get("is_decoder").unsupported("BERT only as an encoder");
        }
        if (ranks) {
            requireOneLabel(config);
        }
    }

    static void requireOneLabel(JsonValue config) {
        if (config.get("num_labels")
                        .integer(
                                1,
                                Integer.MAX_VALUE,
                                config.get("id2label").keys().size())
                != 1) {
            throw new MalformedException(
                    "this classifier has several labels, so it gives no relevance score. Use a cross-encoder with one label.");
        }
    }

    private boolean hasErfGelu() {
        return config.get("hidden_act").text("gelu").equals("gelu");
    }

    @Override
    public SequencedMap<String, MetadataValue> metadata() throws IOException {
        var metadata = new LinkedHashMap<String, MetadataValue>();
        metadata.put("general.architecture", new MetadataValue.Text("bert"));
        metadata.put("general.type", new MetadataValue.Text("model"));
        var keys = new GgufArchitectureMetadata("bert", metadata);
        keys.putInt("block_count", layers);
        keys.putInt("context_length", positions);
        keys.putInt("embedding_length", hidden);
        keys.putInt("feed_forward_length", feedForward);
        keys.putInt("attention.head_count", heads);
        keys.putFloat(
                "attention.layer_norm_epsilon", config.get("layer_norm_eps").positive(1e-12));
        metadata.put("bert.attention.causal", new MetadataValue.Bool(false));
        metadata.put(BertArchitecture.ERF_GELU, new MetadataValue.Bool(hasErfGelu()));
        if (ranks) {
            keys.putInt("pooling_type", Pooling.Kind.RANK.number());
            keys.putInt(Pooling.TRUNCATE_AT, SentenceTransformersConfig.maxLength(folder, positions));
        } else {
            SentenceTransformersConfig.writeTo(keys, folder, positions);
        }
        metadata.put("tokenizer.ggml.token_type_count", new MetadataValue.UInt32(tokenTypes));
        new WordPieceConverter(folder, vocabulary).writeTo(metadata);
        return metadata;
    }

    @Override
    public HfTensorMapper tensors(Safetensors stored) {
        var tensors = new HfTensorMapper(stored, this::isUnused, hidden / heads, List.of());
        tensors.claim("token_embd.weight", "embeddings.word_embeddings.weight", Transform.NONE, vocabulary, hidden);
        tensors.claim(
                "position_embd.weight", "embeddings.position_embeddings.weight", Transform.NONE, positions, hidden);
        tensors.claim(
                "token_types.weight", "embeddings.token_type_embeddings.weight", Transform.NONE, tokenTypes, hidden);
        norm(tensors, "token_embd_norm", "embeddings.LayerNorm");
        for (int layer = 0; layer < layers; layer++) {
            String to = "blk." + layer + ".";
            String from = "encoder.layer." + layer + ".";
            linear(tensors, to + "attn_q", from + "attention.self.query", hidden, hidden);
            linear(tensors, to + "attn_k", from + "attention.self.key", hidden, hidden);
            linear(tensors, to + "attn_v", from + "attention.self.value", hidden, hidden);
            linear(tensors, to + "attn_output", from + "attention.output.dense", hidden, hidden);
            norm(tensors, to + "attn_output_norm", from + "attention.output.LayerNorm");
            linear(tensors, to + "ffn_up", from + "intermediate.dense", feedForward, hidden);
            linear(tensors, to + "ffn_down", from + "output.dense", hidden, feedForward);
            norm(tensors, to + "layer_output_norm", from + "output.LayerNorm");
        }
        if (ranks) {
            linear(tensors, "cls", "pooler.dense", hidden, hidden);
            linear(tensors, "cls.output", "classifier", 1, hidden);
        }
        tensors.requireAllClaimed("BERT");
        return tensors;
    }

    /** Index buffers and pre-training heads are never needed, and an embedding is taken before the pooler. */
    private boolean isUnused(String name) {
        return name.endsWith("_ids")
                || name.startsWith("cls.")
                || (!ranks && (name.startsWith("pooler.") || name.startsWith("classifier.")));
    }

    private static void linear(HfTensorMapper tensors, String to, String from, int rows, int columns) {
        tensors.claimLinear(to, from, Transform.NONE, rows, columns, true);
    }

    private void norm(HfTensorMapper tensors, String to, String from) {
        boolean fromTensorFlow = tensors.has(from + ".gamma");
        tensors.claim(to + ".weight", from + (fromTensorFlow ? ".gamma" : ".weight"), Transform.NONE, hidden);
        tensors.claim(to + ".bias", from + (fromTensorFlow ? ".beta" : ".bias"), Transform.NONE, hidden);
    }
}
