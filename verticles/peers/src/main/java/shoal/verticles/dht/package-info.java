/** Drives Kademlia over QUIC: finds the providers of a key, and announces this node. */
@NullMarked
package shoal.verticles.dht;

import org.jspecify.annotations.NullMarked;
