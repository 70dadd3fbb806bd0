/** Decides how packets get through routers: which path a link takes, how a registration is kept, and what a relay passes on. */
@NullMarked
package shoal.codec.relay;

import org.jspecify.annotations.NullMarked;
