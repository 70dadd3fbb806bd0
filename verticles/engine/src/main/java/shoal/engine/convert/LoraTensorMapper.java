package shoal.engine.convert;

import static java.util.Map.entry;

import java.io.IOException;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.LongUnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.Overlay;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.arch.Architectures;
import shoal.engine.arch.CheckpointFamily;
import shoal.engine.model.MetadataKeys;

/** Maps each tensor of a trainer's LoRA file: it is applied, changes nothing, or is refused by name. A factor's scale goes into its B. */
final class LoraTensorMapper {
    private static final Pattern NAME = Pattern.compile(
            "(?:layers\\.(?<layer>\\d{1,4})\\.)?(?<module>.+?)\\.(?:lora_(?<embedding>embedding_)?(?<factor>[ABab])(?:\\.default)?(?:\\.weight)?|(?<frozen>base_layer\\.)?(?<whole>weight|bias))");
    private static final int MAX_NAME = 200;

    /** Of one factor. It is held in memory while it is written. */
    private static final int MAX_VALUES = 1 << 26;

    /** By a checkpoint's module. One with two names has the rows of both. */
    private static final Map<String, String> MATRICES = Map.ofEntries(
            entry("self_attn.q_proj", "attn_q"),
            entry("self_attn.k_proj", "attn_k"),
            entry("self_attn.v_proj", "attn_v"),
            entry("self_attn.qkv_proj", "attn_qkv"),
            entry("self_attn.o_proj", "attn_output"),
            entry("linear_attn.in_proj_qkv", "attn_qkv"),
            entry("linear_attn.in_proj_z", "attn_gate"),
            entry("linear_attn.in_proj_a", "ssm_alpha"),
            entry("linear_attn.in_proj_b", "ssm_beta"),
            entry("linear_attn.out_proj", "ssm_out"),
            entry("mlp.gate_proj", "ffn_gate"),
            entry("mlp.up_proj", "ffn_up"),
            entry("mlp.gate_up_proj", "ffn_up"),
            entry("mlp.down_proj", "ffn_down"),
            entry("shared_mlp.input_linear", "ffn_gate ffn_up"),
            entry("shared_mlp.output_linear", "ffn_down"),
            entry("mlp.shared_expert.gate_proj", "ffn_gate_shexp"),
            entry("mlp.shared_expert.up_proj", "ffn_up_shexp"),
            entry("mlp.shared_expert.down_proj", "ffn_down_shexp"),
            entry("mlp.shared_expert_gate", "ffn_gate_inp_shexp"),
            entry("per_layer_input_gate", "inp_gate"),
            entry("per_layer_projection", "proj"),
            entry("per_layer_model_projection", "per_layer_model_proj"),
            entry("embed_tokens", "token_embd"),
            entry("lm_head", "output"));

    /** Beside the families of {@link Architectures#checkpointFamilies}, these keep the rows of their queries and keys in order. */
    private static final List<String> IN_ORDER = List.of(
            "gemma",
            "gemma2",
            "gemma4",
            "phi3",
            "qwen2vl",
            "qwen2moe",
            "qwen35",
            "qwen35moe",
            "qwen3moe",
            "qwen3vl",
            "qwen3vlmoe");

    /** @param place of each value in the stored tensor */
    private record Planned(TensorInfo info, Safetensors.Tensor stored, LongUnaryOperator place, float scale) {}

    private final SortedMap<String, Planned> planned = new TreeMap<>();
    private final LoraConfig settings;
    private final Gguf model;
    private Safetensors.@Nullable Tensor held;
    private float[] heldValues = new float[0];

    LoraTensorMapper(List<Safetensors.Tensor> stored, LoraConfig settings, Gguf model, Consumer<String> notes)
            throws IOException {
        this.settings = settings;
        this.model = model;
        var idle = new HashSet<String>();
        for (Safetensors.Tensor tensor : stored) {
            Matcher name = parse(tensor);
            if (!MATRICES.containsKey(name.group("module")) && isZeroAtFirst(name) && isZero(tensor)) {
                idle.add(module(tensor));
            }
        }
        var frozen = new TreeSet<String>();
        for (Safetensors.Tensor tensor : stored) {
            Matcher name = parse(tensor);
            if (name.group("factor") != null && idle.contains(module(tensor))) {
                continue;
            }
            if (!(MATRICES.get(name.group("module")) instanceof String matrices)) {
                throw refusal(tensor);
            }
            if ("weight".equals(name.group("whole"))) {
                requireFrozen(tensor, name);
                frozen.add(name.group("module"));
            } else {
                plan(tensor, name, List.of(matrices.split(" ")));
            }
        }
        if (!idle.isEmpty()) {
            notes.accept("the adapter's factors of " + HfTensorMapper.bare(Collections.min(idle))
                    + (idle.size() > 1 ? " and " + (idle.size() - 1) + " more" : "")
                    + " are still zero, and change nothing");
        }
        if (!frozen.isEmpty()) {
            notes.accept("the adapter's copy of " + String.join(" and ", frozen)
                    + " was not trained, so the model's own is used");
        }
    }

    private static Matcher parse(Safetensors.Tensor tensor) {
        Matcher name = NAME.matcher(HfTensorMapper.bare(tensor.name()));
        if (tensor.name().length() > MAX_NAME || !name.matches()) {
            throw refusal(tensor);
        }
        return name;
    }

    private static String module(Safetensors.Tensor tensor) {
        return tensor.name().replaceFirst("\\.(lora_.*|(base_layer\\.)?(weight|bias))$", "");
    }

    private static boolean isZeroAtFirst(Matcher name) {
        return (name.group("embedding") == null ? "B" : "A").equalsIgnoreCase(name.group("factor"));
    }

    private boolean isZero(Safetensors.Tensor tensor) throws IOException {
        float[] values = values(tensor);
        return IntStream.range(0, values.length).allMatch(i -> values[i] == 0);
    }

    private static MalformedException refusal(Safetensors.Tensor tensor) {
        return new MalformedException("the adapter has trained " + JsonValue.shorten(HfTensorMapper.bare(tensor.name()))
                + (HfTensorMapper.isIgnored(tensor.name())
                        ? ", which is no part of the language model."
                        : ", and only the factors and biases of dense matrices are applied.")
                + LoraConfig.MERGE);
    }

    /** PEFT saves the embedding and the output as they were, if either is adapted or the vocabulary has grown. */
    private void requireFrozen(Safetensors.Tensor tensor, Matcher name) {
        if (name.group("layer") != null
                || settings.isOfMlx()
                || name.group("frozen") == null && settings.saves(module(tensor))) {
            throw refusal(tensor);
        }
        List<Long> own = model.requiredTensor("token_embd.weight").dimensions().reversed();
        if (!tensor.shape().equals(own)) {
            throw new MalformedException(
                    "the adapter's " + name.group("module") + " is " + tensor.shape() + ", and this model's is " + own
                            + ", so it was trained with another vocabulary or model." + LoraConfig.MERGE);
        }
    }

    private void plan(Safetensors.Tensor tensor, Matcher name, List<String> matrices) {
        String factor = name.group("factor");
        String module = name.group("module");
        if (tensor.shape().size() != (factor == null ? 1 : 2)) {
            throw refusal(tensor);
        }
        boolean isA = "A".equalsIgnoreCase(factor);
        // MLX stores both factors transposed, and GGUF the A of an embedding.
        boolean transposed = factor != null && settings.isOfMlx() != (isA && module.equals("embed_tokens"));
        long allRows = tensor.shape().get(transposed ? 1 : 0);
        long columns = factor == null ? 1 : tensor.shape().get(transposed ? 0 : 1);
        long rows = isA ? allRows : allRows / matrices.size();
        LongUnaryOperator rowOrder = isA ? row -> row : outputOrder(module);
        LongUnaryOperator columnOrder =
                isA && module.equals("linear_attn.out_proj") ? valueHeads(false, false) : column -> column;
        float scale = factor == null || isA ? 1 : (float) settings.scale(module(tensor), (int) columns);
        for (String matrix : matrices) {
            long first = isA ? 0 : matrices.indexOf(matrix) * rows;
            String to = (name.group("layer") == null ? "" : "blk." + name.group("layer") + ".")
                    + matrix
                    + (factor == null ? ".bias" : ".weight" + (isA ? Overlay.LORA_A : Overlay.LORA_B));
            var info = new TensorInfo(to, factor == null ? List.of(rows) : List.of(columns, rows), GgmlType.F32, 0);
            LongUnaryOperator place = at -> {
                long row = first + rowOrder.applyAsLong(at / columns);
                long column = columnOrder.applyAsLong(at % columns);
                return transposed ? column * allRows + row : row * columns + column;
            };
            if (planned.put(to, new Planned(info, tensor, place, scale)) != null) {
                throw new MalformedException("the adapter has two tensors for " + to + ". Save one adapter by itself.");
            }
        }
    }

    private LongUnaryOperator outputOrder(String module) {
        boolean interleaves = interleaves();
        int headSize = Architectures.config(model).headSize();
        return switch (module) {
            case "self_attn.q_proj", "self_attn.k_proj" ->
                row -> interleaves ? HfTensorMapper.storedRow(row, headSize) : row;
            case "linear_attn.in_proj_qkv" -> valueHeads(true, false);
            case "linear_attn.in_proj_z" -> valueHeads(false, false);
            case "linear_attn.in_proj_a", "linear_attn.in_proj_b" -> valueHeads(false, true);
            default -> row -> row;
        };
    }

    private LongUnaryOperator valueHeads(boolean behindKeys, boolean oneEach) {
        MetadataKeys keys = MetadataKeys.of(model);
        if (!keys.has("ssm.group_count")) {
            return row -> row; // The adapter is for another model, which its shapes will tell.
        }
        int keyHeads = keys.count("ssm.group_count");
        int heads = keys.count("ssm.time_step_rank");
        return Qwen35HfCheckpoint.tiled(
                keyHeads,
                heads,
                behindKeys ? 2 * keyHeads * keys.size("ssm.state_size") : 0,
                oneEach ? 1 : keys.size("ssm.inner_size") / heads);
    }

    private boolean interleaves() {
        for (CheckpointFamily family : Architectures.checkpointFamilies()) {
            if (family.architecture().equals(model.architecture())) {
                return family.has(CheckpointFamily.Trait.INTERLEAVED_ROPE);
            }
        }
        if (!IN_ORDER.contains(model.architecture())) {
            throw new MalformedException("a trainer's folder is not converted for " + model.architecture()
                    + " models. Make a GGUF file of it with llama.cpp's convert_lora_to_gguf.py.");
        }
        return false;
    }

    List<TensorInfo> infos() {
        return planned.values().stream().map(Planned::info).toList();
    }

    void read(String name, long first, int count, float[] into) throws IOException {
        Planned tensor = Objects.requireNonNull(planned.get(name));
        float[] values = values(tensor.stored);
        for (int i = 0; i < count; i++) {
            into[i] = tensor.scale * values[(int) tensor.place.applyAsLong(first + i)];
            if (!Float.isFinite(into[i])) {
                throw new MalformedException("the adapter's " + tensor.stored.name()
                        + " has values that are no numbers. Take an earlier state of its training.");
            }
        }
    }

    private synchronized float[] values(Safetensors.Tensor tensor) throws IOException {
        if (!tensor.equals(held)) {
            double count =
                    tensor.shape().stream().mapToDouble(Long::doubleValue).reduce(1, (a, b) -> a * b);
            if (count > MAX_VALUES) {
                throw new MalformedException("the adapter's " + tensor.name() + " has more than " + MAX_VALUES
                        + " values." + LoraConfig.MERGE);
            }
            heldValues = new float[(int) count];
            tensor.read(0, heldValues.length, heldValues, 0);
            held = tensor;
        }
        return heldValues;
    }
}
