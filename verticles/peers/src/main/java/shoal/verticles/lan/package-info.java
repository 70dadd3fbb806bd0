/** What Shoal asks of the local network: a port at the home router, swarms nearby, and waking a machine. All of it blocks. Start at {@code PortMapping}. */
@NullMarked
package shoal.verticles.lan;

import org.jspecify.annotations.NullMarked;
