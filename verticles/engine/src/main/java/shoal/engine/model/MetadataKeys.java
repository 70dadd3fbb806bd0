package shoal.engine.model;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.MetadataValue;

/** Reads bounded values of the keys {@code <architecture>.…} of one header. */
public record MetadataKeys(Gguf header, String architecture) {
    private static final float MAX_NUMBER = 1e12f;

    public static MetadataKeys of(Gguf header) {
        return new MetadataKeys(header, header.architecture());
    }

    /** The whole key. */
    public String name(String key) {
        return architecture + "." + key;
    }

    public boolean has(String key) {
        return header.metadata().containsKey(name(key));
    }

    /** @param absent null if the key must be there; need not be within the bounds */
    public int bounded(String key, @Nullable Integer absent, int min, int max) {
        if (absent != null && !has(key)) {
            return absent;
        }
        int value = header.requiredInt(name(key));
        if (value < min || value > max) {
            throw new MalformedException(name(key) + " is " + value + ", allowed " + min + ".." + max);
        }
        return value;
    }

    /** A required size of a vector or matrix. */
    public int size(String key) {
        return bounded(key, null, 1, ModelConfig.MAX_HIDDEN);
    }

    /** A required number of heads, groups or the like. */
    public int count(String key) {
        return bounded(key, null, 1, ModelConfig.MAX_HEADS);
    }

    /** A required count that divides a whole. */
    public int divisor(String key, int whole) {
        int value = bounded(key, null, 1, whole);
        if (whole % value != 0) {
            throw new MalformedException(name(key) + " is " + value + ", allowed are divisors of " + whole);
        }
        return value;
    }

    public boolean flag(String key, boolean absent) {
        return header.booleanValue(name(key), absent);
    }

    public boolean isArray(String key) {
        return header.metadata().get(name(key)) instanceof MetadataValue.Array;
    }

    /** As {@link #bounded}, for a key that may be an array with an entry for each layer. Booleans count as 0 and 1. */
    public int ofLayer(String key, int layer, @Nullable Integer absent, int min, int max) {
        if (!isArray(key)) {
            return bounded(key, absent, min, max);
        }
        int[] values = header.requiredInts(name(key));
        requireEntry(key, layer, values.length);
        if (values[layer] < min || values[layer] > max) {
            throw new MalformedException(
                    name(key) + "[" + layer + "] is " + values[layer] + ", allowed " + min + ".." + max);
        }
        return values[layer];
    }

    /** As {@link #positiveUnlessZero}, for a key that may be an array with an entry for each layer. */
    public float positiveOfLayer(String key, int layer, float absent) {
        if (!isArray(key)) {
            return positiveUnlessZero(key, absent);
        }
        float[] values = header.requiredFloats(name(key));
        requireEntry(key, layer, values.length);
        return values[layer] > 0 ? values[layer] : absent;
    }

    /** As {@link #bounded}; of an array the largest entry. */
    int largest(String key, @Nullable Integer absent, int min, int max) {
        if (!isArray(key)) {
            return bounded(key, absent, min, max);
        }
        int[] values = header.requiredInts(name(key));
        int best = 0;
        for (int i = 0; i < values.length; i++) {
            best = values[i] > values[best] ? i : best;
        }
        return ofLayer(key, best, null, min, max);
    }

    private void requireEntry(String key, int index, int entries) {
        if (index >= entries) {
            throw new MalformedException(
                    name(key) + " has " + entries + " entries, needed are " + (index + 1) + " or more");
        }
    }

    /** A number above 0. @param absent null if the key must be there; need not be positive */
    public float positive(String key, @Nullable Float absent) {
        if (absent != null && !has(key)) {
            return absent;
        }
        float value = header.requiredFloat(name(key));
        if (!(value > 0) || value > MAX_NUMBER) {
            throw new MalformedException(name(key) + " is " + value + ", allowed are positive numbers up to 1e12");
        }
        return value;
    }

    /** As {@link #positive}, for a key that writers set to 0 when they mean to leave it out. */
    public float positiveUnlessZero(String key, float absent) {
        return has(key) && header.requiredFloat(name(key)) == 0 ? absent : positive(key, absent);
    }

    public @Nullable String text(String key) {
        return header.text(name(key));
    }
}
