package shoal.engine.generate;

import java.util.EnumMap;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.wire.SamplingValues;
import shoal.codec.wire.SamplingValues.Setting;

/** Reads the sampling settings that a model's publisher recommends, {@code general.sampling.*}. */
public final class RecommendedSampling {
    private RecommendedSampling() {}

    /** A vocabulary file will do. A value that the sampler cannot use is left out, so that it does not keep the model from running. */
    public static SamplingValues of(Gguf header) {
        var values = new EnumMap<Setting, Float>(Setting.class);
        for (Setting setting : Setting.values()) {
            float value = number(header, "general.sampling." + setting.key());
            if (setting.allows(value)) {
                values.put(setting, value);
            }
        }
        return new SamplingValues(values);
    }

    private static float number(Gguf header, String key) {
        try {
            return header.requiredFloat(key);
        } catch (MalformedException missingOrNoNumber) {
            return Float.NaN;
        }
    }
}
