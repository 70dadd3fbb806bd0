package shoal.engine.convert;

import java.io.IOException;
import java.util.Arrays;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.LongUnaryOperator;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.make.FileType;
import shoal.engine.make.ModelWriter;

/** A checkpoint's tensors under their GGUF names and in GGUF's layout. The stored tensors must be exactly those that config.json implies. */
final class HfTensorMapper implements ModelWriter.Source {
    static final String ROPE_FACTORS = "rope_freqs.weight";
    static final String SAME_MODEL = " Check that config.json and the weights are of the same model.";

    /** Wrappers add these: the causal LM class, the multimodal class in either order, BERT's task classes, DDP, PEFT, Lightning and TRL. */
    private static final Pattern PREFIX = Pattern.compile(
            "^(?:(?:model|language_model|text_model|bert|module|base_model|_forward_module|pretrained_model)\\.){1,8}");

    /** torch.compile, FSDP and activation checkpointing wrap single layers too. */
    private static final Pattern WRAPPER =
            Pattern.compile("\\b_(?:orig_mod|fsdp_wrapped_module|checkpoint_wrapped_module)\\.");

    /** What PEFT calls an adapter's tensors, and the layers that it has wrapped. */
    private static final Pattern ADAPTER = Pattern.compile("\\.(?:lora_|ia3_l|base_layer\\.|modules_to_save\\.)");

    private final int headSize;

    private final Map<String, Safetensors.Tensor> unclaimed = new TreeMap<>();
    private final Map<String, TensorView> mappings = new TreeMap<>();

    enum Transform {
        NONE,
        INTERLEAVE_HEAD_HALVES,
        ADD_ONE,
        NEGATED_EXP
    }

    /** Run i of so many values is the stored run source(i). */
    record Order(long run, LongUnaryOperator source) {}

    /**
     * @param ignored decides by a name without prefixes whether the tensor is left out
     * @param ropeFactors the values of rope_freqs.weight; empty if the model has none
     */
    HfTensorMapper(Safetensors files, Predicate<String> ignored, int headSize, List<Float> ropeFactors) {
        this.headSize = headSize;
        if (!ropeFactors.isEmpty()) {
            mappings.put(ROPE_FACTORS, TensorView.of(ropeFactors));
        }
        for (Safetensors.Tensor tensor : files.tensors()) {
            if (!ignored.test(bare(tensor.name()))) {
                register(tensor);
            }
        }
    }

    boolean has(String stored) {
        return unclaimed.containsKey(stored);
    }

    void requireAllClaimed(String family) {
        if (!unclaimed.isEmpty()) {
            Safetensors.Tensor extra = unclaimed.values().iterator().next();
            throw new MalformedException(extra.file() + " has the tensor " + JsonValue.shorten(extra.name())
                    + ", which is unknown in this " + family + " model." + SAME_MODEL);
        }
    }

    /** Text generation needs neither the encoders of images and sound, nor a trainer's value head, nor the RoPE tables that old checkpoints store. */
    static boolean isIgnored(String name) {
        String bare = bare(name);
        return Stream.of(
                                "vision_tower.",
                                "multi_modal_projector.",
                                "visual.",
                                "audio_tower.",
                                "embed_vision.",
                                "embed_audio.",
                                "vision_embedder.",
                                "v_head.")
                        .anyMatch(bare::startsWith)
                || bare.endsWith("rotary_emb.inv_freq");
    }

    static String bare(String name) {
        return PREFIX.matcher(WRAPPER.matcher(name).replaceAll("")).replaceFirst("");
    }

    private void register(Safetensors.Tensor tensor) {
        if (ADAPTER.matcher(tensor.name()).find()) {
            throw new MalformedException(
                    tensor.file()
                            + " holds a LoRA adapter that is not merged. Merge it into its base model (PEFT's merge_and_unload).");
        }
        tensor.type(); // This rejects quantised weights as such, before their names are reported missing.
        Safetensors.Tensor other = unclaimed.put(bare(tensor.name()), tensor);
        if (other != null) {
            throw new MalformedException("tensor " + tensor.name() + " is in both " + other.file() + " and "
                    + tensor.file() + ". Download all parts from the same revision.");
        }
    }

    /** The embedding, and the output matrix unless it is tied and absent. Of two tied tensors, a checkpoint may keep either. */
    void claimEnds(boolean tied, int vocabulary, int hidden) {
        boolean keepsHead = tied && !has("embed_tokens.weight") && has("lm_head.weight");
        claimWeight("token_embd", keepsHead ? "lm_head" : "embed_tokens", vocabulary, hidden);
        if (has("lm_head.weight") || !tied) {
            claimWeight("output", "lm_head", vocabulary, hidden);
        }
    }

    void claimLinear(String to, String from, Transform transform, int rows, int columns, boolean bias) {
        claim(to + ".weight", from + ".weight", transform, rows, columns);
        if (bias) {
            claim(to + ".bias", from + ".bias", transform, rows);
        }
    }

    void claim(String to, String from, Transform transform, long... shape) {
        mappings.put(to, apply(transform, take(from, shape)));
    }

    private TensorView apply(Transform transform, TensorView stored) {
        return switch (transform) {
            case NONE -> stored;
            case INTERLEAVE_HEAD_HALVES -> stored.interleaved(headSize);
            case ADD_ONE -> stored.plusOne();
            case NEGATED_EXP -> stored.negatedExp();
        };
    }

    /** Interleaved rows 2i and 2i + 1 of a head are the stored rows i and i + headSize / 2. */
    static long storedRow(long row, int headSize) {
        return row - row % headSize + row % headSize / 2 + row % 2 * (headSize / 2);
    }

    void claimWeight(String to, String from, long... shape) {
        claim(to + ".weight", from + ".weight", Transform.NONE, shape);
    }

    /** Dimensions of size 1 are dropped. */
    void claimInOrder(String to, String from, Transform transform, Order order, long... shape) {
        mappings.put(
                to,
                apply(transform, take(from, shape).runs(order.run, order.source).squeezed()));
    }

    void claimStack(String to, List<String> from, long rows, long columns) {
        mappings.put(
                to,
                TensorView.stack(
                        from.stream().map(name -> take(name, rows, columns)).toList()));
    }

    /** Two matrices, from one with the rows of the first and then those of the second. @param experts their count for stacks of such, or empty */
    void claimHalves(List<String> to, String from, List<Long> experts, long rows, long columns) {
        TensorView stored = take(
                from,
                Stream.concat(experts.stream(), Stream.of(2 * rows, columns))
                        .mapToLong(Long::longValue)
                        .toArray());
        to.forEach(name -> mappings.put(name, stored.half(to.indexOf(name))));
    }

    /** Hands over all that are left, by their names without prefixes. */
    Map<String, TensorView> claimAll() {
        var all = new TreeMap<String, TensorView>();
        unclaimed.forEach((name, stored) -> all.put(name, TensorView.of(stored)));
        unclaimed.clear();
        return all;
    }

    /** Adds a tensor under its GGUF name. */
    void put(String name, TensorView tensor) {
        if (mappings.put(name, tensor) != null) {
            throw new MalformedException("the weights have two tensors for " + name + "." + SAME_MODEL);
        }
    }

    /** Takes back each tensor whose GGUF name ends with a match, and gives the name before the match, the match and the tensor. */
    void replace(String ending, Replacement replacement) {
        Pattern pattern = Pattern.compile("((?:blk\\.\\d+\\.)?+)(" + ending + ")");
        for (String name : List.copyOf(mappings.keySet())) {
            Matcher match = pattern.matcher(name);
            if (match.matches()) {
                replacement.accept(match.group(1), match.group(2), Objects.requireNonNull(mappings.remove(name)));
            }
        }
    }

    interface Replacement {
        void accept(String layer, String name, TensorView tensor);
    }

    /** The same where the tensor keeps its name. */
    void change(String ending, UnaryOperator<TensorView> change) {
        replace(ending, (layer, name, tensor) -> put(layer + name, change.apply(tensor)));
    }

    /** Leaves out the unclaimed tensors whose names have this prefix. */
    void drop(String prefix) {
        unclaimed.keySet().removeIf(name -> name.startsWith(prefix));
    }

    private static long valuesOf(Safetensors.Tensor stored) {
        return (stored.end() - stored.start()) / stored.type().blockBytes();
    }

    private TensorView take(String from, long... shape) {
        Safetensors.Tensor stored = unclaimed.remove(from);
        if (stored == null) {
            throw new MalformedException("the weights lack the tensor " + from + "." + SAME_MODEL);
        }
        List<Long> expected = Arrays.stream(shape).boxed().toList();
        if (!stored.shape().equals(expected)) {
            throw new MalformedException("tensor " + stored.name() + " has the shape " + stored.shape()
                    + ", and config.json implies " + expected + "." + SAME_MODEL);
        }
        return TensorView.of(stored);
    }

    /** The GGUF tensors, all as F32. */
    List<TensorInfo> shapes() {
        return mappings.entrySet().stream()
                .map(each ->
                        new TensorInfo(each.getKey(), each.getValue().shape().reversed(), GgmlType.F32, 0))
                .toList();
    }

    /** The type of most stored values. The dtype in config.json is not used: fine-tunes often keep their base model's. */
    FileType precision() {
        var values = new EnumMap<GgmlType, Long>(GgmlType.class);
        for (TensorView mapping : mappings.values()) {
            mapping.stored().forEach(stored -> values.merge(stored.type(), valuesOf(stored), Long::sum));
        }
        return FileType.of(Collections.max(values.entrySet(), Map.Entry.comparingByValue())
                .getKey()
                .name());
    }

    @Override
    public void read(String tensor, long first, int count, float[] into) throws IOException {
        Objects.requireNonNull(mappings.get(tensor)).reader().read(first, count, into, 0);
    }
}
