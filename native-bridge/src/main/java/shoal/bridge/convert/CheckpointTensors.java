package shoal.bridge.convert;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.regex.Pattern;
import shoal.bridge.make.FileType;
import shoal.bridge.make.ModelWriter;
import shoal.bridge.model.ModelConfig;
import shoal.bridge.model.arch.CheckpointFamily;
import shoal.bridge.model.arch.CheckpointFamily.Trait;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.TensorInfo;

/** A checkpoint's tensors under their GGUF names and in GGUF's layout. The stored tensors must be exactly those that config.json implies. */
final class CheckpointTensors implements ModelWriter.Source {
    private static final String ROPE_FACTORS = "rope_freqs.weight";
    private static final String SAME_MODEL = " Check that config.json and the weights are of the same model.";

    /** Wrappers add these: the causal LM class, the multimodal class in either order, and torch.compile. */
    private static final Pattern PREFIX = Pattern.compile("^(?:model\\.|language_model\\.|_orig_mod\\.){1,4}");

    private final CheckpointConfig config;
    private final Map<String, Safetensors.Tensor> unclaimed = new TreeMap<>();
    private final Map<String, Mapping> mappings = new TreeMap<>();

    private enum Transform {
        NONE,
        INTERLEAVE_HEAD_HALVES,
        ADD_ONE
    }

    private record Mapping(Safetensors.Tensor stored, Transform transform) {}

    CheckpointTensors(CheckpointConfig config, Safetensors files) {
        this.config = config;
        for (Safetensors.Tensor tensor : files.tensors()) {
            if (!isIgnored(tensor.name())) {
                register(tensor);
            }
        }
        ModelConfig model = config.model();
        claim("token_embd.weight", "embed_tokens.weight", Transform.NONE, model.vocabulary(), model.hidden());
        for (int layer = 0; layer < model.layers(); layer++) {
            claimLayer("blk." + layer + ".", "layers." + layer + ".");
        }
        claimNorm("output_norm", "norm", model.hidden());
        if (unclaimed.containsKey("lm_head.weight")
                || !config.setting("tie_word_embeddings").flag(false)) {
            claim("output.weight", "lm_head.weight", Transform.NONE, model.vocabulary(), model.hidden());
        }
        if (!unclaimed.isEmpty()) {
            Safetensors.Tensor extra = unclaimed.values().iterator().next();
            throw new MalformedException(extra.file() + " has the tensor " + JsonValue.shorten(extra.name())
                    + ", which is unknown in this " + config.family().title() + " model." + SAME_MODEL);
        }
    }

    /** Text generation needs neither the image encoder nor the RoPE tables that old checkpoints store. */
    static boolean isIgnored(String name) {
        String bare = bare(name);
        return bare.startsWith("vision_tower.")
                || bare.startsWith("multi_modal_projector.")
                || bare.endsWith("rotary_emb.inv_freq");
    }

    private static String bare(String name) {
        return PREFIX.matcher(name).replaceFirst("");
    }

    private void register(Safetensors.Tensor tensor) {
        if (tensor.name().contains(".lora_")) {
            throw new MalformedException(
                    tensor.file()
                            + " holds a LoRA adapter that is not merged. Merge it into its base model (PEFT's merge_and_unload).");
        }
        tensor.type(); // refuses quantised weights as such, before their names are missed
        Safetensors.Tensor other = unclaimed.put(bare(tensor.name()), tensor);
        if (other != null) {
            throw new MalformedException("tensor " + tensor.name() + " is in both " + other.file() + " and "
                    + tensor.file() + ". Download all parts from the same revision.");
        }
    }

    private void claimLayer(String to, String from) {
        CheckpointFamily family = config.family();
        ModelConfig model = config.model();
        int hidden = model.hidden();
        int queries = model.heads() * model.headSize();
        int keys = model.kvHeads() * model.headSize();
        Transform rotated = family.has(Trait.INTERLEAVED_ROPE) ? Transform.INTERLEAVE_HEAD_HALVES : Transform.NONE;
        boolean outputBias = !family.has(Trait.QKV_BIAS)
                && config.text().get("attention_bias").flag(false);
        boolean qkvBias = outputBias || family.has(Trait.QKV_BIAS);
        boolean mlpBias = config.text().get("mlp_bias").flag(false);
        claimLinear(to + "attn_q", from + "self_attn.q_proj", rotated, queries, hidden, qkvBias);
        claimLinear(to + "attn_k", from + "self_attn.k_proj", rotated, keys, hidden, qkvBias);
        claimLinear(to + "attn_v", from + "self_attn.v_proj", Transform.NONE, keys, hidden, qkvBias);
        claimLinear(to + "attn_output", from + "self_attn.o_proj", Transform.NONE, hidden, queries, outputBias);
        claimLinear(to + "ffn_gate", from + "mlp.gate_proj", Transform.NONE, model.feedForward(), hidden, mlpBias);
        claimLinear(to + "ffn_up", from + "mlp.up_proj", Transform.NONE, model.feedForward(), hidden, mlpBias);
        claimLinear(to + "ffn_down", from + "mlp.down_proj", Transform.NONE, hidden, model.feedForward(), mlpBias);
        new TreeMap<>(family.layerNorms()).forEach((name, stored) -> claimNorm(to + name, from + stored, hidden));
        if (family.has(Trait.QK_NORM)) {
            claimNorm(to + "attn_q_norm", from + "self_attn.q_norm", model.headSize());
            claimNorm(to + "attn_k_norm", from + "self_attn.k_norm", model.headSize());
        }
    }

    private void claimLinear(String to, String from, Transform transform, int rows, int columns, boolean bias) {
        claim(to + ".weight", from + ".weight", transform, rows, columns);
        if (bias) {
            claim(to + ".bias", from + ".bias", transform, rows);
        }
    }

    private void claimNorm(String to, String from, int size) {
        claim(
                to + ".weight",
                from + ".weight",
                config.family().has(Trait.ZERO_CENTRED_NORMS) ? Transform.ADD_ONE : Transform.NONE,
                size);
    }

    private void claim(String to, String from, Transform transform, long... shape) {
        Safetensors.Tensor stored = unclaimed.remove(from);
        if (stored == null) {
            throw new MalformedException("the weights lack the tensor " + from + "." + SAME_MODEL);
        }
        List<Long> expected = Arrays.stream(shape).boxed().toList();
        if (!stored.shape().equals(expected)) {
            throw new MalformedException("tensor " + stored.name() + " has the shape " + stored.shape()
                    + ", and config.json implies " + expected + "." + SAME_MODEL);
        }
        mappings.put(to, new Mapping(stored, transform));
    }

    /** The GGUF tensors, all as F32. */
    List<TensorInfo> shapes() {
        var shapes = new ArrayList<TensorInfo>();
        mappings.forEach((name, mapping) ->
                shapes.add(new TensorInfo(name, mapping.stored.shape().reversed(), GgmlType.F32, 0)));
        if (!config.ropeFactors().isEmpty()) {
            shapes.add(new TensorInfo(
                    ROPE_FACTORS, List.of((long) config.ropeFactors().size()), GgmlType.F32, 0));
        }
        return shapes;
    }

    /** The type of most stored values. The dtype in config.json is not used: fine-tunes often keep their base model's. */
    FileType precision() {
        var values = new EnumMap<GgmlType, Long>(GgmlType.class);
        for (Mapping mapping : mappings.values()) {
            Safetensors.Tensor stored = mapping.stored;
            values.merge(
                    stored.type(),
                    (stored.end() - stored.start()) / stored.type().blockBytes(),
                    Long::sum);
        }
        return FileType.of(Collections.max(values.entrySet(), Map.Entry.comparingByValue())
                .getKey()
                .name());
    }

    @Override
    public void read(String tensor, long first, int count, float[] into) throws IOException {
        if (tensor.equals(ROPE_FACTORS)) {
            for (int i = 0; i < count; i++) {
                into[i] = config.ropeFactors().get((int) first + i);
            }
            return;
        }
        Mapping mapping = Objects.requireNonNull(mappings.get(tensor));
        switch (mapping.transform) {
            case NONE -> mapping.stored.read(first, count, into, 0);
            case INTERLEAVE_HEAD_HALVES -> readInterleaved(mapping.stored, first, count, into);
            case ADD_ONE -> {
                mapping.stored.read(first, count, into, 0);
                // llama.cpp's converter adds in half precision where the checkpoint is F16.
                boolean half = mapping.stored.type() == GgmlType.F16;
                for (int i = 0; i < count; i++) {
                    into[i] = half ? Float.float16ToFloat(Float.floatToFloat16(into[i] + 1)) : into[i] + 1;
                }
            }
        }
    }

    /** Rows 2i and 2i + 1 of a head are the stored rows i and i + headSize / 2. A bias has rows of one value. */
    private void readInterleaved(Safetensors.Tensor stored, long first, int count, float[] into) throws IOException {
        int headSize = config.model().headSize();
        long columns = stored.shape().size() == 1 ? 1 : stored.shape().getLast();
        int done = 0;
        while (done < count) {
            long row = (first + done) / columns;
            long column = (first + done) % columns;
            long inHead = row % headSize;
            long storedRow = row - inHead + inHead / 2 + inHead % 2 * (headSize / 2);
            int values = (int) Math.min(columns - column, count - done);
            stored.read(storedRow * columns + column, values, into, done);
            done += values;
        }
    }
}
