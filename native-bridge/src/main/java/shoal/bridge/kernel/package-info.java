/** The operations of a model's stage as data, and the choice of the kernels that run them. Start at {@code Kernels} and {@code ReductionOrder}. See docs/internals/KERNELS.md. */
@NullMarked
package shoal.bridge.kernel;

import org.jspecify.annotations.NullMarked;
