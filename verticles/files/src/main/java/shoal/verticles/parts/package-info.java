/** Which pieces a part of a model's file needs, and whether the stored ones are intact. Start at {@code RequiredPieces} and {@code PartialFileVerifier}. */
@NullMarked
package shoal.verticles.parts;

import org.jspecify.annotations.NullMarked;
