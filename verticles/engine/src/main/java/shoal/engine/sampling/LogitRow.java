package shoal.engine.sampling;

import java.util.Arrays;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.TopLogits;

/** The logits of all tokens, or of the likeliest ones, in the order of their ids. Biases and penalties change a copy. */
final class LogitRow {
    interface Change {
        float of(float logit);
    }

    private final int @Nullable [] ids;
    private float[] values;
    private boolean isCopy;
    private int changesOutside;

    LogitRow(float[] all) {
        ids = null;
        values = all;
    }

    LogitRow(TopLogits top) {
        long[] order = new long[top.ids().length];
        Arrays.setAll(order, i -> (long) top.ids()[i] << Integer.SIZE | i);
        Arrays.sort(order);
        ids = new int[order.length];
        values = new float[order.length];
        isCopy = true;
        for (int i = 0; i < order.length; i++) {
            ids[i] = top.ids()[(int) order[i]];
            values[i] = top.logits()[(int) order[i]];
        }
    }

    /** The caller must not change them. */
    float[] values() {
        return values;
    }

    /** The token whose logit is at a place of {@link #values}. */
    int idAt(int place) {
        return ids == null ? place : ids[place];
    }

    /** How often a token was to be changed that is not among these. */
    int changesOutside() {
        return changesOutside;
    }

    void change(int token, Change change) {
        int place = ids == null ? token : Arrays.binarySearch(ids, token);
        if (place < 0 || place >= values.length) {
            changesOutside++;
        } else {
            changeAt(place, change);
        }
    }

    void dropAt(int place) {
        changeAt(place, _ -> Float.NEGATIVE_INFINITY);
    }

    private void changeAt(int place, Change change) {
        values = isCopy ? values : values.clone();
        isCopy = true;
        values[place] = change.of(values[place]);
    }

    void ban(int token) {
        change(token, _ -> Float.NEGATIVE_INFINITY);
    }
}
