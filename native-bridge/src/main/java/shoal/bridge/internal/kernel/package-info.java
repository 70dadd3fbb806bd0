/** The layout of the int8 KV cache. */
@NullMarked
package shoal.bridge.internal.kernel;

import org.jspecify.annotations.NullMarked;
