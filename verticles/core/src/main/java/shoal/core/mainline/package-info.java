/** A node of BitTorrent's Mainline DHT (BEP 5, 32, 42, 43, 44). Start at {@code MainlineNode}. */
@NullMarked
package shoal.core.mainline;

import org.jspecify.annotations.NullMarked;
