package shoal.engine.model;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalInt;
import java.util.stream.IntStream;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.codec.base.LayerRange;

/**
 * The data that a model's layers pass on and cache, derived from metadata alone. Everything that a later stage needs
 * travels in a token's row, so a model can be cut before any layer, and cuts differ only in what they cost.
 *
 * @param pictureWidth of a {@link PictureRow}; 0 if the model has no vision
 * @param hasDraftBlock whether the metadata names one that can run; it counts as the layer after the last
 */
public record ModelLayout(
        ModelConfig config, List<Carried> carried, List<Kept> kept, int pictureWidth, boolean hasDraftBlock) {
    public ModelLayout {
        carried = List.copyOf(carried);
        kept = List.copyOf(kept);
    }

    /**
     * Columns that travel into every stage that begins with one of the layers first..last.
     *
     * @param exact whether they must not be rounded
     */
    public record Carried(String name, int width, int first, int last, boolean exact) {}

    /**
     * A part of the cache, whose layer counts over the whole model.
     *
     * @param readers later layers that read it; a stage that has one of them but not the owner keeps a copy
     */
    public record Kept(String name, CachePart part, List<Integer> readers) {}

    /** The columns of the rows that come into a stage that begins with this layer, in their order. */
    public List<Carried> carriedInto(int layer) {
        return carried.stream()
                .filter(each -> each.first() <= layer && layer <= each.last())
                .toList();
    }

    /** F32 values for each token that comes into a stage that begins with this layer. */
    public int rowWidth(int layer) {
        return carriedInto(layer).stream().mapToInt(Carried::width).sum();
    }

    /** Whether these rows hold ids or positions, and so must travel in F32. */
    public boolean needsExactRows(int layer) {
        return carriedInto(layer).stream().anyMatch(Carried::exact);
    }

    /**
     * Whether a stage of these layers learns the tokens without inverting anything. The first one gets their ids and the last one
     * chooses them. Others may get ids in their rows, or vectors that the first stage has looked up by id or made from a picture.
     */
    public boolean seesTokens(LayerRange layers) {
        return layers.first() == 0
                || layers.last() >= config.layers() - 1
                || carriedInto(layers.first()).stream().anyMatch(ModelLayout::comesFromInput);
    }

    /** Exact columns other than the ids hold positions. */
    private static boolean comesFromInput(Carried columns) {
        return columns.name().equals(Builder.TOKEN_IDS)
                || columns.first() == 0 && !columns.exact() && !columns.name().equals(Builder.RESIDUAL);
    }

    /** In the order of the parts of {@link #cache}. */
    public List<Kept> keptBy(LayerRange range) {
        return kept.stream()
                .filter(each -> range.contains(each.part().layer())
                        || (!each.readers().isEmpty() && each.readers().stream().anyMatch(range::contains)))
                .toList();
    }

    /** The shape of a stage's sequences. The draft block has sequences of its own, whose range is {@link #draftRange}. */
    public CacheShape cache(LayerRange range, CacheType type) {
        return new CacheShape(
                range.count(),
                config.kvHeads(),
                config.headSize(),
                type,
                keptBy(range).stream()
                        .map(each -> each.part().inLayer(Math.max(0, each.part().layer() - range.first())))
                        .toList());
    }

    /** As {@link #cache}, with the draft block counted in a last stage. */
    public CacheShape cacheWithDraft(LayerRange range, CacheType type) {
        return cache(
                hasDraftBlock && range.last() == config.layers() - 1
                        ? new LayerRange(range.first(), config.layers())
                        : range,
                type);
    }

    /**
     * Whether the draft block's rows hold keys and values of the model, behind the state and the id. It then attends to these, and
     * makes none of its own.
     */
    public boolean draftReadsModel() {
        return hasDraftBlock && rowWidth(config.layers()) > config.hidden() + 1;
    }

    public LayerRange draftRange() {
        return new LayerRange(config.layers(), config.layers());
    }

    /** Collects a layout. */
    public static final class Builder {
        /** The name of the residual stream, or of all streams together. */
        public static final String RESIDUAL = "x";

        public static final String TOKEN_IDS = "ids";
        public static final String ATTENTION = "attention";

        private final ModelConfig config;
        private final Map<String, Carried> carried = new LinkedHashMap<>();
        private final List<Kept> kept = new ArrayList<>();
        private int pictureWidth;
        private boolean draft;

        public Builder(ModelConfig config) {
            this.config = config;
            streams(1);
        }

        public Builder streams(int count) {
            return carry(new Carried(RESIDUAL, count * config.hidden(), 0, config.layers(), false));
        }

        public Builder carry(Carried columns) {
            carried.put(columns.name(), columns);
            return this;
        }

        public Builder idsUpTo(int layer) {
            return carry(new Carried(TOKEN_IDS, 1, 0, layer, true));
        }

        /** Adds the draft block, if the file names one. */
        public Builder draftBlock(MetadataKeys keys) {
            boolean named = keys.bounded("nextn_predict_layers", 0, 0, LayerRange.MAX_LAYERS) > 0;
            return named && !keys.has("pooling_type") ? draftBlock() : this;
        }

        /** Adds a draft block. Its rows begin with one state and the token's id, however many streams the model has. */
        public Builder draftBlock() {
            draft = true;
            int streams = Objects.requireNonNull(carried.get(RESIDUAL)).width();
            if (streams != config.hidden()) {
                carry(new Carried(RESIDUAL, streams, 0, config.layers() - 1, false));
                carry(new Carried("state", config.hidden(), config.layers(), config.layers(), false));
            }
            return idsUpTo(config.layers());
        }

        /** The latest layer that keeps a part of this name. */
        public OptionalInt lastKeeping(String name) {
            return kept.stream()
                    .filter(each -> each.name().equals(name))
                    .mapToInt(each -> each.part().layer())
                    .max();
        }

        /** The number of layers, with the draft block. */
        public int blocks() {
            return config.layers() + (draft ? 1 : 0);
        }

        /** @param vectors that a projector gives for each token */
        public Builder pictures(int vectors) {
            pictureWidth = PictureRow.VECTOR + vectors * config.hidden();
            return this;
        }

        /** Parts are added in the order of their layers. */
        public Builder keep(String name, CachePart part) {
            return keep(new Kept(name, part, List.of()));
        }

        public Builder keep(Kept part) {
            kept.add(part);
            return this;
        }

        /** A layer keeps the keys and values of all positions. */
        public Builder attention(int layer) {
            return keep(ATTENTION, CachePart.keysAndValues(layer, config.kvHeads(), config.headSize(), 0));
        }

        public Builder attentionEverywhere() {
            IntStream.range(0, blocks()).forEach(this::attention);
            return this;
        }

        public ModelLayout build() {
            return new ModelLayout(config, List.copyOf(carried.values()), kept, pictureWidth, draft);
        }
    }
}
