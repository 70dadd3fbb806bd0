/** A whole cluster in virtual time: the real coordinator, failure detector and owner of answers, on simulated machines. Start at {@code Cluster} and {@code Scenario}. */
@NullMarked
package shoal.testkit.cluster;

import org.jspecify.annotations.NullMarked;
