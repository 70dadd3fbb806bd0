package shoal.codec.expert;

import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.LayerRange;

/** One routed expert. Layers are counted in the whole model, from 0. */
public record ExpertId(int layer, int expert) implements Comparable<ExpertId> {
    public ExpertId {
        Bounds.requireRange("layer", layer, 0, LayerRange.MAX_LAYERS - 1);
        Bounds.requireRange("expert", expert, 0, ExpertRegistry.MAX_EXPERTS - 1);
    }

    /** @param text as {@link #text} gives it */
    public static ExpertId parse(String text) {
        if (!text.matches("[0-9]{1,5}:[0-9]{1,5}")) {
            throw new IllegalArgumentException(
                    "an expert is written as LAYER:EXPERT, such as 3:17, and not as '" + text + "'");
        }
        int colon = text.indexOf(':');
        return new ExpertId(Integer.parseInt(text.substring(0, colon)), Integer.parseInt(text.substring(colon + 1)));
    }

    /** LAYER:EXPERT. */
    public String text() {
        return layer + ":" + expert;
    }

    /** Two varints. */
    public static ExpertId read(ByteCursor c) {
        return new ExpertId((int) c.readVarint("layer", 0, LayerRange.MAX_LAYERS - 1), (int)
                c.readVarint("expert", 0, ExpertRegistry.MAX_EXPERTS - 1));
    }

    public ByteWriter writeTo(ByteWriter w) {
        return w.putVarint(layer).putVarint(expert);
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
