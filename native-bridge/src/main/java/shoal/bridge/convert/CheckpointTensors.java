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
import java.util.function.Predicate;
import java.util.regex.Pattern;
import shoal.bridge.make.FileType;
import shoal.bridge.make.ModelWriter;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.TensorInfo;

/** A checkpoint's tensors under their GGUF names and in GGUF's layout. The stored tensors must be exactly those that config.json implies. */
final class CheckpointTensors implements ModelWriter.Source {
    private static final String ROPE_FACTORS = "rope_freqs.weight";
    private static final String SAME_MODEL = " Check that config.json and the weights are of the same model.";

    /** Wrappers add these: the causal LM class, the multimodal class in either order, BERT's task classes, and torch.compile. */
    private static final Pattern PREFIX = Pattern.compile("^(?:model\\.|language_model\\.|bert\\.|_orig_mod\\.){1,4}");

    private final int headSize;
    private final List<Float> ropeFactors;
    private final Map<String, Safetensors.Tensor> unclaimed = new TreeMap<>();
    private final Map<String, Mapping> mappings = new TreeMap<>();

    enum Transform {
        NONE,
        INTERLEAVE_HEAD_HALVES,
        ADD_ONE
    }

    private record Mapping(Safetensors.Tensor stored, Transform transform) {}

    /**
     * @param ignored tells by a name without prefixes whether the tensor is left out
     * @param ropeFactors the values of rope_freqs.weight; empty if the model has none
     */
    CheckpointTensors(Safetensors files, Predicate<String> ignored, int headSize, List<Float> ropeFactors) {
        this.headSize = headSize;
        this.ropeFactors = ropeFactors;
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

    void claimLinear(String to, String from, Transform transform, int rows, int columns, boolean bias) {
        claim(to + ".weight", from + ".weight", transform, rows, columns);
        if (bias) {
            claim(to + ".bias", from + ".bias", transform, rows);
        }
    }

    void claim(String to, String from, Transform transform, long... shape) {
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
        if (!ropeFactors.isEmpty()) {
            shapes.add(new TensorInfo(ROPE_FACTORS, List.of((long) ropeFactors.size()), GgmlType.F32, 0));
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
                into[i] = ropeFactors.get((int) first + i);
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
