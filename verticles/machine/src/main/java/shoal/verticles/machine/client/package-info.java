/** What a command asks of its machine, and of the swarm while that machine is off. Start at {@code AdminClient}. */
@NullMarked
package shoal.verticles.machine.client;

import org.jspecify.annotations.NullMarked;
