/** {@code shoal bench nat}: homes behind each kind of router, in network namespaces of this machine. */
@NullMarked
package shoal.bench.nat;

import org.jspecify.annotations.NullMarked;
