package shoal.codec.wire;

import java.util.Collections;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Values for some of the sampling settings that a model file can recommend. A file's recommendations and a request's explicit choices
 * both have this form, so that one can be laid over the other.
 */
public record SamplingValues(Map<Setting, Float> values) {
    public static final SamplingValues NONE = new SamplingValues(Map.of());

    /** The settings under the names of their GGUF keys. The ordinal is a setting's number on the wire. */
    public enum Setting {
        TEMP(0, 100),
        TOP_K(0, Sampling.MAX_TOP_K),
        TOP_P(0, 1),
        MIN_P(0, 1),
        XTC_PROBABILITY(0, 1),
        XTC_THRESHOLD(0, 1),
        PENALTY_LAST_N(-1, Sampling.MAX_LAST_N),
        PENALTY_REPEAT(0.01f, 100),
        MIROSTAT(0, 2),
        MIROSTAT_TAU(0, 100),
        MIROSTAT_ETA(0, 1);

        private final float min;
        private final float max;

        Setting(float min, float max) {
            this.min = min;
            this.max = max;
        }

        public String key() {
            return name().toLowerCase(Locale.ROOT);
        }

        public boolean allows(float value) {
            return this == MIROSTAT ? value == 0 || value == 2 : value >= min && value <= max;
        }
    }

    public SamplingValues {
        var ordered = new EnumMap<Setting, Float>(Setting.class);
        values.forEach((setting, value) -> {
            if (!setting.allows(value)) {
                throw new IllegalArgumentException(setting.key() + " is " + value + ", allowed " + setting.min
                        + (setting == Setting.MIROSTAT ? " or " : "..") + setting.max);
            }
            ordered.put(setting, value);
        });
        values = Collections.unmodifiableMap(ordered);
    }

    /** These values, and the defaults for the settings that have none here. */
    public SamplingValues over(SamplingValues defaults) {
        var merged = new HashMap<>(defaults.values);
        merged.putAll(values);
        return new SamplingValues(merged);
    }

    /** The base with these values in place of its own. */
    public Sampling applyTo(Sampling base) {
        Sampling.Penalties penalties = base.penalties();
        return new Sampling(
                get(Setting.TEMP, base.temperature()),
                (int) get(Setting.TOP_K, base.topK()),
                get(Setting.TOP_P, base.topP()),
                get(Setting.MIN_P, base.minP()),
                base.typicalP(),
                new Sampling.Penalties(
                        penalties.lastN() == Sampling.Penalties.ANSWER
                                ? penalties.lastN()
                                : (int) get(Setting.PENALTY_LAST_N, penalties.lastN()),
                        get(Setting.PENALTY_REPEAT, penalties.repeat()),
                        penalties.frequency(),
                        penalties.presence()),
                base.dry(),
                new Sampling.Xtc(
                        get(Setting.XTC_PROBABILITY, base.xtc().probability()),
                        get(Setting.XTC_THRESHOLD, base.xtc().threshold())),
                mirostat(base.mirostat()),
                base.logitBias(),
                base.grammar(),
                base.thinking(),
                base.logprobs(),
                base.seed());
    }

    private Sampling.@Nullable Mirostat mirostat(Sampling.@Nullable Mirostat base) {
        if (get(Setting.MIROSTAT, base == null ? 0 : 2) == 0) {
            return null;
        }
        Sampling.Mirostat defaults = base == null ? Sampling.Mirostat.DEFAULT : base;
        return new Sampling.Mirostat(
                get(Setting.MIROSTAT_TAU, defaults.tau()), get(Setting.MIROSTAT_ETA, defaults.eta()));
    }

    private float get(Setting setting, float absent) {
        return values.getOrDefault(setting, absent);
    }
}
