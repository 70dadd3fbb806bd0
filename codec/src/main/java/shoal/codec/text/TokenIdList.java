package shoal.codec.text;

import java.util.Arrays;

/** A growing list of token ids. */
final class TokenIdList {
    private int[] values = new int[64];
    private int count;

    /** The id -1 is none and is left out. Lower ones are the marks of pictures. */
    void add(int id) {
        if (id == -1) {
            return;
        }
        if (count == values.length) {
            values = Arrays.copyOf(values, 2 * count);
        }
        values[count++] = id;
    }

    int count() {
        return count;
    }

    /** Forgets what came after the first {@code length} ids. */
    void truncate(int length) {
        count = length;
    }

    int[] toArray() {
        return Arrays.copyOf(values, count);
    }
}
