/** Experts between machines: how one is proven, where it comes from, and who holds which. */
@NullMarked
package shoal.codec.holders;

import org.jspecify.annotations.NullMarked;
