/** Makes a {@link shoal.library.Shoal} a chat model or an embedding model of Spring AI. */
@NullMarked
package shoal.springai;

import org.jspecify.annotations.NullMarked;
