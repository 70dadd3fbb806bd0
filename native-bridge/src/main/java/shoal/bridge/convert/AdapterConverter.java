package shoal.bridge.convert;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import shoal.bridge.make.FileType;
import shoal.bridge.make.ModelWriter;
import shoal.bridge.model.arch.Architectures;
import shoal.bridge.model.arch.CheckpointFamily;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.Overlay;
import shoal.codec.gguf.TensorInfo;

/** Converts a LoRA adapter that PEFT has saved to a GGUF {@link Overlay} for one model. Each matrix's factor goes into its B. */
public final class AdapterConverter {
    private static final String CONFIG = "adapter_config.json";
    private static final String WEIGHTS = "adapter_model.safetensors";

    /** All that is read of a folder. */
    public static final List<String> FILES = List.of(CONFIG, WEIGHTS);

    private static final String MERGE = " Merge it into its model (PEFT's merge_and_unload), and pull that.";
    private static final Pattern FACTOR =
            Pattern.compile("(?:layers\\.(\\d{1,4})\\.)?(.+)\\.lora_([AB])(?:\\.default)?\\.weight");

    private static final Map<String, String> MATRICES = Map.of(
            "self_attn.q_proj", "attn_q",
            "self_attn.k_proj", "attn_k",
            "self_attn.v_proj", "attn_v",
            "self_attn.qkv_proj", "attn_qkv",
            "self_attn.o_proj", "attn_output",
            "mlp.gate_proj", "ffn_gate",
            "mlp.up_proj", "ffn_up",
            "mlp.gate_up_proj", "ffn_up",
            "mlp.down_proj", "ffn_down",
            "lm_head", "output");

    /** Beside the families of {@link Architectures#checkpointFamilies}, these keep the rows of their checkpoints' matrices in order. */
    private static final List<String> IN_ORDER =
            List.of("gemma", "gemma2", "gemma4", "phi3", "qwen35", "qwen3moe", "qwen3vl");

    /** With these, an adapter is more than a sum of two factors' product with the weights as they were published. */
    private static final List<String> VARIANTS = List.of("use_dora", "use_qalora", "lora_bias", "fan_in_fan_out");

    /** @param headSize 0 unless its rows are interleaved */
    private record Factor(Safetensors.Tensor stored, int headSize, float scale) {
        void read(long first, int count, float[] into) throws IOException {
            long run = headSize == 0 ? Long.MAX_VALUE : stored.shape().getLast();
            for (int done = 0; done < count; ) {
                long at = first + done;
                int values = (int) Math.min(run - at % run, count - done);
                stored.read(
                        headSize == 0 ? at : CheckpointTensors.storedRow(at / run, headSize) * run + at % run,
                        values,
                        into,
                        done);
                done += values;
            }
            for (int i = 0; i < count; i++) {
                into[i] *= scale;
            }
        }
    }

    private AdapterConverter() {}

    /** Whether a path means PEFT's folder: itself, or one of its two files. */
    public static boolean isMeant(Path path) {
        return Files.isDirectory(path) || String.valueOf(path.getFileName()).matches(".*\\.(safetensors|json|bin)");
    }

    /**
     * Writes the file atomically, in F32.
     *
     * @param path as {@link #isMeant}
     * @throws MalformedException with cause and remedy, also if the adapter is for another model
     */
    public static void convert(Path path, Gguf model, Path out) throws IOException {
        Path folder = Files.isDirectory(path)
                ? path
                : Objects.requireNonNull(path.toAbsolutePath().getParent());
        String weights = path.toString().endsWith(".safetensors") ? String.valueOf(path.getFileName()) : WEIGHTS;
        List<String> names = CheckpointFolder.list(folder);
        if (!names.contains(CONFIG) || !names.contains(weights)) {
            throw new MalformedException("a PEFT adapter is a folder with " + CONFIG + " and " + weights + ", and "
                    + (names.contains(CONFIG) ? weights : CONFIG)
                    + " is missing. Save it with save_pretrained, or name a GGUF file.");
        }
        var files = new CheckpointFolder(folder, List.of(CONFIG));
        JsonValue config = files.json(CONFIG);
        requirePlain(config);
        try (var stored = new Safetensors()) {
            stored.open(files.file(weights));
            var factors = new TreeMap<String, Factor>();
            for (Safetensors.Tensor tensor : stored.tensors()) {
                add(factors, tensor, config, model);
            }
            var keys = new LinkedHashMap<String, MetadataValue>();
            keys.put("general.architecture", new MetadataValue.Text(model.architecture()));
            keys.put("general.type", new MetadataValue.Text("adapter"));
            keys.put("adapter.type", new MetadataValue.Text("lora"));
            keys.put(Overlay.LORA_ALPHA, new MetadataValue.Float32(0));
            List<TensorInfo> tensors = factors.entrySet().stream()
                    .map(each -> new TensorInfo(
                            each.getKey(), each.getValue().stored.shape().reversed(), GgmlType.F32, 0))
                    .toList();
            Gguf header = GgufWriter.write(keys, tensors).gguf();
            Gguf _ = Overlay.merge(model, header);
            new ModelWriter(header, FileType.F32, true)
                    .write(
                            out,
                            (name, first, count, into) ->
                                    Objects.requireNonNull(factors.get(name)).read(first, count, into),
                            1,
                            _ -> {});
        }
    }

    private static void requirePlain(JsonValue config) {
        if (!config.get("peft_type").text("").equalsIgnoreCase("LORA")) {
            throw new MalformedException(
                    "the adapter's peft_type is " + config.get("peft_type") + ", and only LORA is supported." + MERGE);
        }
        for (String key : config.keys()) {
            JsonValue value = config.get(key);
            if (VARIANTS.contains(key) && value.flag(false)
                    || key.matches("alora_invocation_tokens|layer_replication")
                            && !value.elements().isEmpty()
                    || key.equals("init_lora_weights")
                            && value.isText()
                            && value.text().matches("pissa.*|olora|corda|loftq")) {
                throw new MalformedException(
                        "the adapter has " + key + " " + value + ", which is not supported." + MERGE);
            }
        }
    }

    private static void add(Map<String, Factor> factors, Safetensors.Tensor tensor, JsonValue config, Gguf model) {
        if (CheckpointTensors.isIgnored(tensor.name())) {
            throw new MalformedException(
                    "the adapter changes the encoder of pictures or sound, which is not supported." + MERGE);
        }
        String bare = CheckpointTensors.bare(tensor.name());
        if (bare.contains(".base_layer.")) {
            return; // PEFT saves the output matrix as it was beside its factors.
        }
        Matcher name = FACTOR.matcher(bare);
        String matrix = name.matches() && tensor.shape().size() == 2 ? MATRICES.get(name.group(2)) : null;
        if (matrix == null) {
            throw new MalformedException("the adapter has the tensor " + JsonValue.shorten(tensor.name())
                    + ", and only the matrices of attention, of dense feed-forward blocks and of the output can be adapted."
                    + MERGE);
        }
        String to = (name.group(1) == null ? "" : "blk." + name.group(1) + ".") + matrix + ".weight";
        boolean interleaves = interleaves(model) && matrix.matches("attn_[qk]");
        if (name.group(3).equals("A")) {
            factors.put(to + Overlay.LORA_A, new Factor(tensor, 0, 1));
            return;
        }
        long rank = tensor.shape().getLast();
        double alpha = alpha(config, tensor.name().substring(0, tensor.name().indexOf(".lora_")));
        double scale = alpha / (config.get("use_rslora").flag(false) ? Math.sqrt((double) rank) : (double) rank);
        factors.put(
                to + Overlay.LORA_B,
                new Factor(tensor, interleaves ? Architectures.config(model).headSize() : 0, (float) scale));
    }

    /** The first key of alpha_pattern that names the end of the module wins. */
    private static double alpha(JsonValue config, String module) {
        JsonValue patterns = config.get("alpha_pattern");
        for (String key : patterns.keys()) {
            if (!key.matches("[\\w.]+")) {
                throw new MalformedException(
                        "the adapter's alpha_pattern has a regular expression, which is not supported." + MERGE);
            }
            if (module.endsWith("." + key)) {
                return patterns.get(key).positive();
            }
        }
        return config.get("lora_alpha").positive(8);
    }

    private static boolean interleaves(Gguf model) {
        for (CheckpointFamily family : Architectures.checkpointFamilies()) {
            if (family.architecture().equals(model.architecture())) {
                return family.has(CheckpointFamily.Trait.INTERLEAVED_ROPE);
            }
        }
        if (!IN_ORDER.contains(model.architecture())) {
            throw new MalformedException("PEFT's adapters are not converted for " + model.architecture()
                    + " models. Make a GGUF file of it with llama.cpp's convert_lora_to_gguf.py.");
        }
        return false;
    }
}
