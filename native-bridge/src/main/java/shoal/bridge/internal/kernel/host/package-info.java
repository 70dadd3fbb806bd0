/** Attention in integers. */
@NullMarked
package shoal.bridge.internal.kernel.host;

import org.jspecify.annotations.NullMarked;
