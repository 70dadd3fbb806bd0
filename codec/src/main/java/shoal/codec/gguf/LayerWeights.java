package shoal.codec.gguf;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.function.IntUnaryOperator;
import shoal.codec.base.LayerRange;
import shoal.codec.metainfo.ModelManifest;

/** The sizes of a model's parts: in memory, and as bytes that one token reads. */
public final class LayerWeights {
    private LayerWeights() {}

    /**
     * Some layers, with the embedding where they are the first and the output head where they are the last.
     *
     * @param memoryBytes of its tensors, as {@link TensorPlaces#memoryBytes}
     * @param tokenBytes of those that each token passes: all but the embedding, of which it takes one row
     */
    public record Part(LayerRange layers, long memoryBytes, long tokenBytes) {}

    /** An unsplit model, cut as finely as it can be: into layers, except within a loop. @throws shoal.codec.base.MalformedException if its layers make no sense */
    public static List<Part> ofLayers(Gguf model) {
        var places = new TensorPlaces(model);
        int count = places.layers();
        var memory = new long[count];
        var token = new long[count];
        IntUnaryOperator passes = LayerLoop.passesOf(model);
        for (TensorInfo tensor : model.tensors()) {
            int passedIn = places.passedIn(tensor.name());
            if (passedIn >= 0) {
                token[passedIn] += tensor.sizeBytes() * passes.applyAsInt(places.layerOf(tensor.name()));
            }
            int layer = places.layerOf(tensor.name());
            if (layer >= 0) {
                memory[layer] += places.memoryBytes(tensor);
                continue;
            }
            boolean first = places.belongs(tensor.name(), true, false);
            boolean last = places.belongs(tensor.name(), false, true);
            memory[0] += first ? places.memoryBytes(tensor) : 0;
            memory[count - 1] += last && (count > 1 || !first) ? places.memoryBytes(tensor) : 0;
        }
        return LayerLoop.units(model).stream()
                .map(unit -> new Part(
                        unit,
                        Arrays.stream(memory, unit.first(), unit.last() + 1).sum(),
                        Arrays.stream(token, unit.first(), unit.last() + 1).sum()))
                .toList();
    }

    /**
     * The tensors for which a stage of an unsplit model is not the sum of its layers.
     *
     * @param atBothEnds bytes that count with the first layer and with the last, such as an embedding that is the output head too
     * @param everywhere those among them that every stage needs
     */
    public record Shared(long atBothEnds, long everywhere) {
        /** Shards that are files each have their own copies. */
        public static final Shared NONE = new Shared(0, 0);

        public static Shared of(Gguf model, List<Part> parts) {
            var places = new TensorPlaces(model);
            long ends = 0;
            long all = 0;
            for (TensorInfo tensor : parts.size() < 2 ? List.<TensorInfo>of() : model.tensors()) {
                String name = tensor.name();
                if (places.layerOf(name) < 0
                        && places.belongs(name, true, false)
                        && places.belongs(name, false, true)) {
                    ends += places.memoryBytes(tensor);
                    all += places.belongs(name, false, false) ? places.memoryBytes(tensor) : 0;
                }
            }
            return new Shared(ends, all);
        }

        /** What a stage takes beyond the sum of its parts; negative for a whole model. */
        public long bytesOf(boolean isFirst, boolean isLast) {
            return isFirst && isLast ? -atBothEnds : isFirst || isLast ? 0 : everywhere;
        }
    }

    /**
     * The shards of a split model.
     *
     * @param metadataBytes what each shard has beside tensors: about the size of the vocabulary file
     */
    public static List<Part> ofShards(ModelManifest manifest, long metadataBytes) {
        var parts = new ArrayList<Part>();
        for (ModelManifest.Shard shard : manifest.shards()) {
            long layers = 0;
            for (int layer = shard.layers().first(); layer <= shard.layers().last(); layer++) {
                layers += manifest.layerBytes().get(layer);
            }
            boolean last = shard.index() == manifest.shards().size() - 1;
            boolean only = manifest.shards().size() == 1;
            long beside = Math.max(0, shard.size() - metadataBytes - layers);
            long head = !last ? 0 : only ? beside / 2 : beside; // In a single shard, half of that is the embedding.
            parts.add(new Part(shard.layers(), shard.size(), layers + head));
        }
        return parts;
    }

    /** What these layers need of a file, but not in memory. */
    public static long bytesOnDisk(Gguf file, LayerRange layers) {
        var places = new TensorPlaces(file);
        return file.tensors().stream()
                .filter(tensor -> places.staysOnDisk(tensor) && places.isNeeded(tensor.name(), layers))
                .mapToLong(tensor -> tensor.sizeBytes() - places.memoryBytes(tensor))
                .sum();
    }

    /** Bytes that a token passes in these layers of a model or a shard, as {@link Part#tokenBytes}. */
    public static long tokenBytes(Gguf file, LayerRange layers) {
        return passed(file, layers).stream().mapToLong(TensorInfo::sizeBytes).sum();
    }

    /** The tensors of these layers of a model or a shard that each token passes, once for each time. */
    public static List<TensorInfo> passed(Gguf file, LayerRange layers) {
        var places = new TensorPlaces(file);
        IntUnaryOperator passes = LayerLoop.passesOf(file);
        return file.tensors().stream()
                .filter(tensor -> layers.contains(places.passedIn(tensor.name())))
                .flatMap(tensor ->
                        Collections.nCopies(passes.applyAsInt(places.layerOf(tensor.name())), tensor).stream())
                .toList();
    }

    /**
     * What kind of weights a model has, as far as speed goes: the type of most of them, and how many experts a token sees. The same for
     * a model, its shards and its vocabulary file. At most 32 bytes.
     */
    public static String kind(Gguf file) {
        String type = nameOf(file.intValue("general.file_type", -1));
        int experts = file.intValue(file.architecture() + ".expert_count", 0);
        return experts == 0
                ? type
                : type + "/" + file.intValue(file.architecture() + ".expert_used_count", 0) + ":" + experts;
    }

    /** llama.cpp's enum llama_ftype, without its mixtures. */
    private static String nameOf(int fileType) {
        return switch (fileType) {
            case 0 -> "F32";
            case 1 -> "F16";
            case 32 -> "BF16";
            case 7 -> "Q8_0";
            case 2 -> "Q4_0";
            case 3 -> "Q4_1";
            case 8 -> "Q5_0";
            case 9 -> "Q5_1";
            case 10 -> "Q2_K";
            case 11, 12, 13 -> "Q3_K";
            case 14, 15 -> "Q4_K";
            case 16, 17 -> "Q5_K";
            case 18 -> "Q6_K";
            case 19 -> "IQ2_XXS";
            case 20, 28 -> "IQ2_XS";
            case 22, 26, 27 -> "IQ3_S";
            case 23 -> "IQ3_XXS";
            case 24 -> "IQ1_S";
            case 25 -> "IQ4_NL";
            case 29 -> "IQ2_S";
            case 30 -> "IQ4_XS";
            case 31 -> "IQ1_M";
            case 38 -> "MXFP4";
            case 39 -> "NVFP4";
            case 40 -> "Q1_0";
            case 41 -> "Q2_0";
            case 42 -> "F8_E4M3";
            default -> "type " + fileType;
        };
    }
}
