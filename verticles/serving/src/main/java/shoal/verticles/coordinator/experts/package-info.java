/** Predicts the experts that a request needs, for the stages that page them. */
@NullMarked
package shoal.verticles.coordinator.experts;

import org.jspecify.annotations.NullMarked;
