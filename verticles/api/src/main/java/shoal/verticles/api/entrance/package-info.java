/** How people's devices reach the page: listeners in the local network, HTTPS, and the swarm's names and origins. Start at {@code EntrancePlanner}. */
@NullMarked
package shoal.verticles.api.entrance;

import org.jspecify.annotations.NullMarked;
