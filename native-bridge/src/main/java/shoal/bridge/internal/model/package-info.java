/** Which KV cache a model gets. */
@NullMarked
package shoal.bridge.internal.model;

import org.jspecify.annotations.NullMarked;
