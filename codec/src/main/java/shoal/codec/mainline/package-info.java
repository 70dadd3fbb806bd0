/** A node of BitTorrent's Mainline DHT (BEP 5, 32, 42, 43, 44). */
@NullMarked
package shoal.codec.mainline;

import org.jspecify.annotations.NullMarked;
