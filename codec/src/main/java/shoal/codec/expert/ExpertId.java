package shoal.codec.expert;

import shoal.codec.base.Bounds;
import shoal.codec.base.LayerRange;

/** One routed expert. Layers are counted in the whole model, from 0. */
public record ExpertId(int layer, int expert) implements Comparable<ExpertId> {
    public ExpertId {
        Bounds.requireRange("layer", layer, 0, LayerRange.MAX_LAYERS - 1);
        Bounds.requireRange("expert", expert, 0, ExpertRegistry.MAX_EXPERTS - 1);
    }

    @Override
    public int compareTo(ExpertId other) {
        return layer == other.layer ? Integer.compare(expert, other.expert) : Integer.compare(layer, other.layer);
    }

    @Override
    public String toString() {
        return "expert " + expert + " of layer " + layer;
    }
}
