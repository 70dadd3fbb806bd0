/** Thousands of DHT nodes in virtual time, for tests and benchmarks. Start at {@code Population}. */
@NullMarked
package shoal.codec.dht.world;

import org.jspecify.annotations.NullMarked;
