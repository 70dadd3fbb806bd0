/** What a program outside the swarm asks of it over QUIC. Start at {@code GenerateClient} and {@code SwarmProbe}. */
@NullMarked
package shoal.verticles.client;

import org.jspecify.annotations.NullMarked;
