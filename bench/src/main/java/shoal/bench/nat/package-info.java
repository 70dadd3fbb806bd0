/** {@code shoal bench nat}: homes behind each kind of router, in network namespaces of this machine. Start at {@code NatCommand} and {@code RoutedHomes}. */
@NullMarked
package shoal.bench.nat;

import org.jspecify.annotations.NullMarked;
