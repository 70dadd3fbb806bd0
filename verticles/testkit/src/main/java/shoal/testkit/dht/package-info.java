/** Thousands of DHT nodes in virtual time, for tests and benchmarks. Start at {@code Population}. */
@NullMarked
package shoal.testkit.dht;

import org.jspecify.annotations.NullMarked;
