package shoal.engine.model;

import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.ReductionOrder;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;

/** Finds the {@link Arithmetic} of a stage in what it was opened with. */
public final class StageArithmetic {
    /** Of a CPU with an F16 cache, for a model that needs no correction. */
    public static final Arithmetic CPU = Arithmetic.parse(ReductionOrder.NAME);

    private StageArithmetic() {}

    /** The part that the kernels alone decide. */
    public static Arithmetic of(Kernels kernels) {
        return kernels.keepsSumOrder()
                ? CPU
                : Arithmetic.parse((kernels.dependsOnBatch() ? Arithmetic.BY_BATCH : "") + kernels.name());
    }

    public static Arithmetic of(
            Kernels kernels,
            CompiledStage compiled,
            LayerRange layers,
            Gguf header,
            int contextLength,
            CacheType cache,
            Corrections corrections) {
        Arithmetic own = of(kernels);
        String split = compiled.placement().isEmpty() ? "" : layers + compiled.placement();
        return (kernels.keepsSumOrder() || kernels.dependsOnBatch() ? own : own.withDeviceShare(split))
                .withCache(cache.label())
                .withCorrected(Arithmetic.Corrected.of(!corrections.equals(Corrections.NONE)))
                .withRope(Arithmetic.Rope.of(contextLength, shortRopeContext(header)));
    }

    /** The longest context that gives a model other RoPE factors than its full one; 0 for a model without LongRoPE. */
    public static int shortRopeContext(Gguf header) {
        if (header.tensor("rope_freqs.weight") != null
                || header.tensor("rope_factors_long.weight") == null
                        && header.tensor("rope_factors_short.weight") == null) {
            return 0;
        }
        MetadataKeys keys = MetadataKeys.of(header);
        int full = keys.bounded("context_length", 0, 0, Integer.MAX_VALUE);
        int original = keys.bounded("rope.scaling.original_context_length", full, 0, ModelConfig.MAX_CONTEXT);
        return original < full ? original : 0;
    }
}
