package shoal.engine.arch;

import java.util.Arrays;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.RopeTable;
import shoal.codec.base.MalformedException;
import shoal.engine.model.Corrections;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/** How positions become angles: base, linear scaling, factors per pair, YaRN. */
final class Ropes {
    private Ropes() {}

    /** As the metadata says; factors of Llama 3.1 or LongRoPE where the file has them as tensors. */
    static RopeTable scaled(ModelConfig config, Weights weights, int contextLength, RopeTable.Pairing pairing) {
        return scaled(config, config.ropeBase(), weights, contextLength, pairing);
    }

    /** As above, with another base. */
    static RopeTable scaled(
            ModelConfig config, float base, Weights weights, int contextLength, RopeTable.Pairing pairing) {
        MetadataKeys keys = MetadataKeys.of(weights.header());
        int pairs = config.ropeDimensions() / 2;
        double[] frequencies = frequencies(config.ropeDimensions(), base);
        int originalContext = keys.bounded(
                "rope.scaling.original_context_length", config.contextLength(), 1, ModelConfig.MAX_CONTEXT);
        float[] factors = pairs == 0 ? null : factors(weights, pairs, contextLength > originalContext);
        for (int i = 0; factors != null && i < pairs; i++) {
            if (!(factors[i] > 0)) {
                throw new MalformedException(
                        "rope factor " + i + " is " + factors[i] + ", allowed are positive numbers");
            }
            frequencies[i] /= factors[i];
        }
        double magnitude = keys.positive("rope.scaling.attn_factor", 1f);
        float factor = keys.positiveUnlessZero("rope.scaling.factor", keys.positiveUnlessZero("rope.scale_linear", 1f));
        String type = keys.text("rope.scaling.type");
        switch (type) {
            case "none" -> {}
            case "yarn" -> {
                interpolate(keys, weights.corrections(), config, base, originalContext, factor, frequencies);
                magnitude *= 1 + 0.1 * StrictMath.log(factor);
            }
            case null -> scale(frequencies, factor);
            case "linear", "longrope" -> scale(frequencies, factor);
            default ->
                throw new MalformedException(keys.name("rope.scaling.type") + " is " + type
                        + ", which is not supported; supported are none, linear, yarn and longrope");
        }
        return new RopeTable(frequencies, (float) magnitude, pairing);
    }

    /** For a family whose layers with a window may have a base of their own, and whose others have no rope. */
    static RopeTable ofWindows(ModelConfig config, Weights weights, int contextLength, RopeTable.Pairing pairing) {
        float base = MetadataKeys.of(weights.header()).positive("rope.freq_base_swa", config.ropeBase());
        return scaled(config, base, weights, contextLength, pairing);
    }

    /** base^(-2i / dimensions), nothing else. */
    static RopeTable plain(ModelConfig config, float base, RopeTable.Pairing pairing) {
        return plain(config.ropeDimensions(), base, pairing);
    }

    static RopeTable plain(int dimensions, float base, RopeTable.Pairing pairing) {
        return new RopeTable(frequencies(dimensions, base), 1f, pairing);
    }

    /** YaRN's extra length, 1 + slope * ln(factor); 1 for a file without YaRN. */
    static double yarnLength(MetadataKeys keys, double slope) {
        return "yarn".equals(keys.text("rope.scaling.type"))
                ? 1 + slope * StrictMath.log(keys.positiveUnlessZero("rope.scaling.factor", 1f))
                : 1;
    }

    /** The table that undoes another one's rotation. */
    static RopeTable reversed(RopeTable table) {
        return new RopeTable(
                Arrays.stream(table.frequencies()).map(each -> -each).toArray(), 1f, table.pairing());
    }

    static RopeTable shortened(RopeTable table, double divisor) {
        return new RopeTable(table.frequencies(), (float) (table.magnitude() / divisor), table.pairing());
    }

    private static double[] frequencies(int dimensions, float base) {
        double[] frequencies = new double[dimensions / 2];
        for (int i = 0; i < frequencies.length; i++) {
            frequencies[i] = StrictMath.pow(base, -2.0 * i / dimensions);
        }
        return frequencies;
    }

    private static float @Nullable [] factors(Weights weights, int pairs, boolean beyondOriginal) {
        float[] fixed = weights.optionalNumbers("rope_freqs.weight", pairs);
        return fixed != null
                ? fixed
                : weights.optionalNumbers(
                        beyondOriginal ? "rope_factors_long.weight" : "rope_factors_short.weight", pairs);
    }

    private static void scale(double[] frequencies, float factor) {
        for (int i = 0; i < frequencies.length; i++) {
            frequencies[i] /= factor;
        }
    }

    /** YaRN (Peng et al. 2023, section 3.2): slow pairs are interpolated, fast ones left alone, those between mixed. */
    private static void interpolate(
            MetadataKeys keys,
            Corrections corrections,
            ModelConfig config,
            float base,
            int originalContext,
            float factor,
            double[] frequencies) {
        double fast = keys.positive(
                "rope.scaling.yarn_beta_fast", corrections.yarnBetaFast() > 0 ? corrections.yarnBetaFast() : 32f);
        double slow = keys.positive("rope.scaling.yarn_beta_slow", 1f);
        double first = pairOfTurns(config, base, originalContext, fast);
        double last = pairOfTurns(config, base, originalContext, slow);
        double low = Math.max(0, corrections.exactYarnBounds() ? first : Math.floor(first));
        double high = Math.min(config.ropeDimensions() - 1.0, corrections.exactYarnBounds() ? last : Math.ceil(last));
        for (int i = 0; i < frequencies.length; i++) {
            double ramp = Math.clamp((i - low) / Math.max(0.001, high - low), 0.0, 1.0);
            frequencies[i] = frequencies[i] / factor * ramp + frequencies[i] * (1 - ramp);
        }
    }

    /** The pair, as a real number, that turns so many times over the original context. */
    private static double pairOfTurns(ModelConfig config, float base, int originalContext, double turns) {
        return config.ropeDimensions()
                * StrictMath.log(originalContext / (turns * 2 * Math.PI))
                / (2 * StrictMath.log(base));
    }
}
