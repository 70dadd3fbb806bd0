/** A seeded world in virtual time, in which machines meet under faults. For tests and {@code bench} only; knows no protocol. Start at {@code Simulation}. */
@NullMarked
package shoal.testkit.sim;

import org.jspecify.annotations.NullMarked;
