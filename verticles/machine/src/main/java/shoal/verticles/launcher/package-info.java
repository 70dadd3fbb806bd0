/** Roles: which verticles a process runs, how it joins its cluster, and how it ends. Start at {@code Machine} and {@code Membership}. See docs/operate/NETWORK.md. */
@NullMarked
package shoal.verticles.launcher;

import org.jspecify.annotations.NullMarked;
