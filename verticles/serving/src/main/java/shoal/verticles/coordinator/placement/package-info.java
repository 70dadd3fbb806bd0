/** Plans that give layers and experts to nodes, and the loads that carry them out. */
@NullMarked
package shoal.verticles.coordinator.placement;

import org.jspecify.annotations.NullMarked;
