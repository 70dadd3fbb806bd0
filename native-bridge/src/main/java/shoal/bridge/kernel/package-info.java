/** The operations of a model's stage as data, and the choice of the kernels that run them. */
@NullMarked
package shoal.bridge.kernel;

import org.jspecify.annotations.NullMarked;
