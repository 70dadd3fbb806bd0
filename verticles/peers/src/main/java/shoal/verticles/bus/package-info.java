/** How verticles talk: JSON envelopes to other machines, immutable records within the process. Alone imports Hazelcast. Start at {@code CommandBus} and {@code BusAddresses}. */
@NullMarked
package shoal.verticles.bus;

import org.jspecify.annotations.NullMarked;
