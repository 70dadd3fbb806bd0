/** The stores of KV pages, as far as they are not released. */
@NullMarked
package shoal.bridge.internal.prefix;

import org.jspecify.annotations.NullMarked;
