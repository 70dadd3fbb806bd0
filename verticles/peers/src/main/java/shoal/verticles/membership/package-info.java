/** A machine's place in a swarm with invitations: admission, the roster on disk and between members, and the owner's decisions. Start at {@code SwarmStore}. */
@NullMarked
package shoal.verticles.membership;

import org.jspecify.annotations.NullMarked;
