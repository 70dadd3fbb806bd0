package shoal.codec.expert;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteRange;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerBytes;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.gguf.TensorPlaces;

/**
 * Where each routed expert lies in an unmodified model file or shard. A file stacks the experts of a layer in two or three tensors, so an
 * expert is one range of each of these, its parts. Shared experts and those of draft blocks are not listed, since no router leaves them
 * out of a token of the answer.
 */
public final class ExpertRegistry {
    /** Of one layer. */
    public static final int MAX_EXPERTS = 1 << 16;

    private static final Pattern STACK = Pattern.compile("blk\\.[0-9]+\\.ffn_(gate|up|down|gate_up)_exps\\.weight");

    /** Of no file. */
    public static final ExpertRegistry NONE = new ExpertRegistry(null, new TreeMap<>(), 0, 0);

    private final @Nullable Gguf header;
    private final NavigableMap<Integer, List<TensorInfo>> stacks;
    private final List<Integer> layers;
    private final int experts;
    private final int used;

    private ExpertRegistry(
            @Nullable Gguf header, NavigableMap<Integer, List<TensorInfo>> stacks, int experts, int used) {
        this.header = header;
        this.stacks = stacks;
        layers = List.copyOf(stacks.keySet());
        this.experts = experts;
        this.used = used;
    }

    /**
     * Reads the header alone. A dense model gives an empty registry.
     *
     * @throws MalformedException if a tensor does not hold as many experts as the metadata says
     */
    public static ExpertRegistry of(Gguf header) {
        String count = header.architecture() + ".expert_count";
        int experts = header.intValue(count, 0);
        var stacks = new TreeMap<Integer, List<TensorInfo>>();
        if (experts < 1 || experts > MAX_EXPERTS) {
            return new ExpertRegistry(header, stacks, 0, 0);
        }
        var places = new TensorPlaces(header);
        for (TensorInfo tensor : header.tensors()) {
            if (STACK.matcher(tensor.name()).matches() && !places.isOfDraftBlock(tensor.name())) {
                long held = tensor.dimensions().size() > 2 ? tensor.dimension(2) : 1;
                if (held != experts) {
                    throw new MalformedException(
                            "tensor " + tensor.name() + " holds " + held + " experts, and " + count + " is " + experts);
                }
                stacks.computeIfAbsent(places.layerOf(tensor.name()), _ -> new ArrayList<>())
                        .add(tensor);
            }
        }
        stacks.replaceAll((_, tensors) -> List.copyOf(tensors));
        int used = Math.clamp(header.intValue(header.architecture() + ".expert_used_count", 1), 1, experts);
        return new ExpertRegistry(header, stacks, experts, used);
    }

    /** The experts of these layers alone. */
    public ExpertRegistry within(LayerRange layers) {
        return new ExpertRegistry(header, stacks.subMap(layers.first(), true, layers.last(), true), experts, used);
    }

    public boolean isEmpty() {
        return stacks.isEmpty();
    }

    /** The layers that have experts, rising. */
    public List<Integer> layers() {
        return layers;
    }

    public int expertsPerLayer() {
        return experts;
    }

    /** How many experts of each layer a token passes. */
    public int usedPerToken() {
        return used;
    }

    public int count() {
        return stacks.size() * experts;
    }

    /** In order. */
    public List<ExpertId> all() {
        return stacks.keySet().stream()
                .flatMap(layer -> IntStream.range(0, experts).mapToObj(expert -> new ExpertId(layer, expert)))
                .toList();
    }

    /** An expert's place in {@link #all}. */
    public int indexOf(ExpertId id) {
        return Collections.binarySearch(layers, id.layer()) * experts + id.expert();
    }

    /** What a node needs of a file to run these layers with only a share of their experts on its disk. */
    public List<ByteRange> rangesWith(ExpertShare share, LayerRange range) {
        Gguf file = Objects.requireNonNull(header);
        var places = new TensorPlaces(file);
        var ranges = new ArrayList<>(List.of(LayerBytes.header(file)));
        file.tensors().stream()
                .filter(tensor -> places.isNeeded(tensor.name(), range) && !holds(tensor))
                .forEach(tensor -> ranges.add(new ByteRange(file.fileOffset(tensor), tensor.sizeBytes())));
        within(range).all().stream().filter(id -> share.contains(id.expert())).forEach(id -> ranges.addAll(ranges(id)));
        return ranges;
    }

    public boolean contains(ExpertId id) {
        return stacks.containsKey(id.layer()) && id.expert() < experts;
    }

    /** The tensors that hold a layer's experts, in the header's order; empty for a dense layer. */
    public List<TensorInfo> stacks(int layer) {
        return stacks.getOrDefault(layer, List.of());
    }

    /** Whether a tensor is one of the {@link #stacks} of some layer. */
    public boolean holds(TensorInfo tensor) {
        return stacks.values().stream().anyMatch(tensors -> tensors.contains(tensor));
    }

    /** One range for each of the layer's {@link #stacks}. */
    public List<ByteRange> ranges(ExpertId id) {
        if (!contains(id)) {
            throw new IllegalArgumentException("this file has no " + id);
        }
        return stacks(id.layer()).stream()
                .map(stack -> {
                    long size = stack.sizeBytes() / experts;
                    return new ByteRange(Objects.requireNonNull(header).fileOffset(stack) + id.expert() * size, size);
                })
                .toList();
    }

    /** Of one expert of a layer. Layers can differ, since their tensors can have different types. */
    public long expertBytes(int layer) {
        return stacks(layer).stream()
                .mapToLong(stack -> stack.sizeBytes() / experts)
                .sum();
    }

    public long totalBytes() {
        return stacks.keySet().stream().mapToLong(this::expertBytes).sum() * experts;
    }

    /** What one token reads of the experts in all layers. */
    public long tokenBytes() {
        return isEmpty() ? 0 : totalBytes() / experts * used;
    }
}
