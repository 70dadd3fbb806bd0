/** The way from every other part of the coordinator to its state machine. */
@NullMarked
package shoal.verticles.coordinator.state;

import org.jspecify.annotations.NullMarked;
