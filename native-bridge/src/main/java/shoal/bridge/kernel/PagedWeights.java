package shoal.bridge.kernel;

import shoal.codec.gguf.GgmlType;

/**
 * A layer's stacked experts, of which only some are in memory. Only kernels that {@link Kernels#readsWeightsInPlace} take them.
 *
 * @param part its index among the layer's stacked tensors
 */
public record PagedWeights(GgmlType type, int rows, int columns, ExpertPaging paging, int layer, int part)
        implements PreparedWeights {}
