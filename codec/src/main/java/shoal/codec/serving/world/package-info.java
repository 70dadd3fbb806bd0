/** A whole cluster in virtual time: the real coordinator, failure detector and owner of answers, on simulated machines. Start at {@code Cluster} and {@code Scenario}. */
@NullMarked
package shoal.codec.serving.world;

import org.jspecify.annotations.NullMarked;
