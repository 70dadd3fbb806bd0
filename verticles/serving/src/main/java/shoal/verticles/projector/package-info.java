/** Runs a model's projector on a node. */
@NullMarked
package shoal.verticles.projector;

import org.jspecify.annotations.NullMarked;
