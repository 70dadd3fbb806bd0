/** Kademlia over 256-bit ids: finds nodes, and the providers of keys (Maymounkov and Mazières, 2002: "the paper"). Start at {@code Dht}. */
@NullMarked
package shoal.core.dht;

import org.jspecify.annotations.NullMarked;
