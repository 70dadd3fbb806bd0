package shoal.verticles.group;

import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Stage;

/**
 * What groups need of the node that they run on. None of it blocks.
 *
 * @param stages finds an open stage by its file and layers
 * @param helped is told of each batch that the node has helped with, so that it does not count as idle
 */
public record GroupHost(Kernels kernels, BiFunction<Hash256, LayerRange, @Nullable Stage> stages, Runnable helped) {}
