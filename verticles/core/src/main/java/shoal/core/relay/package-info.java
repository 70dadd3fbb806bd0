/** Decides how packets get through routers: which path a link takes, how a registration is kept, and what a relay passes on. Start at {@code PathChoice}. */
@NullMarked
package shoal.core.relay;

import org.jspecify.annotations.NullMarked;
