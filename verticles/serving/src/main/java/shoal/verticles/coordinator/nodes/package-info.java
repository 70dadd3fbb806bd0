/** The nodes that a coordinator knows: their heartbeats, commands and streams. */
@NullMarked
package shoal.verticles.coordinator.nodes;

import org.jspecify.annotations.NullMarked;
