package shoal.codec.gguf;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;

/**
 * Decides which tensors go to which shard. Each shard gets consecutive layers and the tensors that all stages need,
 * such as rope_freqs. The first also gets the embedding, and the last the output head, which is the embedding again if
 * they are tied.
 *
 * <p>The split minimises the bytes that a token reads in the heaviest shard, counting one row of the embedding. Among
 * such splits, the shards are as even as a front-to-back pass allows.
 */
public final class SplitPlanner {
    private SplitPlanner() {}

    /** As {@link #plan(SplitSet, Hash256, String, long, int)} for a model in one file, of which modelSize is the size. */
    public static SplitPlan plan(Gguf model, Hash256 modelRoot, String modelName, long modelSize, int shardCount) {
        return plan(SplitSet.of(List.of(model)), modelRoot, modelName, modelSize, shardCount);
    }

    /**
     * Plans shardCount shards that take about the same time for a token.
     *
     * @param modelRoot pieces root of the model as one file (for a set: of {@link SplitSet#layout()})
     * @param modelSize of that file in bytes
     * @param shardCount 1 up to the number of layers
     * @throws MalformedException if the model can't be split so, with the reason
     */
    public static SplitPlan plan(SplitSet model, Hash256 modelRoot, String modelName, long modelSize, int shardCount) {
        long[] layerBytes = weigh(model);
        List<LayerWeights.Part> units = LayerWeights.ofLayers(model.whole());
        if (shardCount < 1 || shardCount > units.size()) {
            throw new MalformedException("shard count is " + shardCount + ", allowed 1.." + units.size()
                    + ": the model has " + layerBytes.length + " layers and "
                    + (LayerLoop.of(model.whole()) instanceof LayerLoop loop ? loop : "a shard holds at least one"));
        }
        List<LayerRange> ranges =
                balance(units.stream().mapToLong(LayerWeights.Part::tokenBytes).toArray(), shardCount).stream()
                        .map(run -> new LayerRange(
                                units.get(run.first()).layers().first(),
                                units.get(run.last()).layers().last()))
                        .toList();
        return plan(model, modelRoot, modelName, modelSize, layerBytes, ranges);
    }

    /**
     * Plans shards with these layers.
     *
     * @param ranges consecutive ranges that cover all layers
     * @throws MalformedException if they do not
     */
    public static SplitPlan plan(
            Gguf model, Hash256 modelRoot, String modelName, long modelSize, List<LayerRange> ranges) {
        SplitSet set = SplitSet.of(List.of(model));
        long[] layerBytes = weigh(set);
        int next = 0;
        for (LayerRange range : ranges) {
            if (range.first() != next) {
                throw new MalformedException("a shard begins with layer " + range.first() + ", expected " + next);
            }
            LayerLoop.requireWhole(model, range);
            next = range.last() + 1;
        }
        if (next != layerBytes.length) {
            throw new MalformedException("shards cover " + next + " layers of " + layerBytes.length);
        }
        return plan(set, modelRoot, modelName, modelSize, layerBytes, ranges);
    }

    /** The bytes of each layer's tensors. */
    private static long[] weigh(SplitSet model) {
        Gguf whole = model.whole();
        for (String key : whole.metadata().keySet()) {
            if (key.startsWith(ShardKeys.PREFIX)) {
                throw new MalformedException("this is a shard or a vocabulary file already (metadata key " + key
                        + "). Split the whole model, or join its shards first");
            }
        }
        var places = new TensorPlaces(whole);
        var layerBytes = new long[places.layers()];

        for (TensorInfo tensor : whole.tensors()) {
            int layer = places.passedIn(tensor.name());
            if (layer >= 0) {

                layerBytes[layer] += places.layerOf(tensor.name()) >= 0 ? tensor.sizeBytes() : 0;
            }
        }
        return layerBytes;
    }

    private static SplitPlan plan(
            SplitSet model,
            Hash256 modelRoot,
            String modelName,
            long modelSize,
            long[] layerBytes,
            List<LayerRange> ranges) {
        Gguf whole = model.whole();
        int layerCount = layerBytes.length;
        int shardCount = ranges.size();
        var places = new TensorPlaces(whole);
        var shardOfLayer = new int[layerCount];
        var tensors = new ArrayList<List<Integer>>();
        for (int i = 0; i < shardCount; i++) {
            Arrays.fill(shardOfLayer, ranges.get(i).first(), ranges.get(i).last() + 1, i);
            tensors.add(new ArrayList<>());
        }
        for (int number = 0; number < whole.tensors().size(); number++) {
            String name = whole.tensors().get(number).name();
            int layer = places.layerOf(name);
            if (layer >= 0) {
                tensors.get(shardOfLayer[layer]).add(number);
                continue;
            }
            for (int i = 0; i < shardCount; i++) {
                if (places.isNeeded(name, ranges.get(i))) {
                    tensors.get(i).add(number);
                }
            }
        }
        var shards = new ArrayList<SplitPlan.Shard>();
        for (int i = 0; i < shardCount; i++) {
            shards.add(new SplitPlan.Shard(i, ranges.get(i), tensors.get(i)));
        }
        return new SplitPlan(model, modelRoot, modelName, modelSize, layerBytes, shards);
    }

    /** N of {@code blk.N.…}, -1 for a tensor outside of the layers. @throws MalformedException if N is past the last layer */
    public static int layerOf(String name, int layerCount) {
        if (!name.startsWith("blk.")) {
            return -1;
        }
        int dot = name.indexOf('.', 4);
        String digits = dot < 0 ? name.substring(4) : name.substring(4, dot);
        if (digits.isEmpty() || digits.length() > 6 || !digits.chars().allMatch(c -> c >= '0' && c <= '9')) {
            throw new MalformedException("tensor " + name + " names no layer: '" + digits + "' is no number");
        }
        int layer = Integer.parseInt(digits);
        if (layer >= layerCount) {
            throw new MalformedException(
                    "tensor " + name + " is of layer " + layer + ", the model has layers 0.." + (layerCount - 1));
        }
        return layer;
    }

    /** Whether the token embedding is also the output matrix. A model that pools has no output matrix. */
    public static boolean hasTiedHead(Gguf model) {
        return model.tensor("output.weight") == null && model.intValue(model.architecture() + ".pooling_type", 0) <= 0;
    }

    /** Cuts the layers into count ranges, none empty, with the smallest possible heaviest range. */
    static List<LayerRange> balance(long[] weights, int count) {
        long heaviest = smallestHeaviest(weights, count);
        int[] needed = rangesNeeded(weights, heaviest);
        long left = 0;
        for (long weight : weights) {
            left += weight;
        }
        var ranges = new ArrayList<LayerRange>();
        int first = 0;
        for (int remaining = count; remaining > 1; remaining--) {
            long target = left / remaining;
            long sum = 0;
            long chosen = 0;
            int end = -1;
            for (int next = first + 1; weights.length - next >= remaining - 1; next++) {
                sum += weights[next - 1];
                if (sum > heaviest) {
                    break;
                }
                if (needed[next] <= remaining - 1 && (end < 0 || Math.abs(sum - target) <= Math.abs(chosen - target))) {
                    end = next;
                    chosen = sum;
                }
            }
            ranges.add(new LayerRange(first, end - 1));
            left -= chosen;
            first = end;
        }
        ranges.add(new LayerRange(first, weights.length - 1));
        return ranges;
    }

    private static long smallestHeaviest(long[] weights, int count) {
        long low = 0;
        long high = 0;
        for (long weight : weights) {
            low = Math.max(low, weight);
            high = Math.addExact(high, weight);
        }
        while (low < high) {
            long middle = low + (high - low) / 2;
            if (rangesNeeded(weights, middle)[0] <= count) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        return low;
    }

    /**
     * Returns for each layer the fewest ranges of at most limit that hold it and all later layers, and 0 after the
     * last. No layer may exceed the limit.
     */
    private static int[] rangesNeeded(long[] weights, long limit) {
        var needed = new int[weights.length + 1];
        int end = weights.length;
        long sum = 0;
        for (int first = weights.length - 1; first >= 0; first--) {
            sum += weights[first];
            while (sum > limit) {
                sum -= weights[--end];
            }
            needed[first] = 1 + needed[end];
        }
        return needed;
    }
}
