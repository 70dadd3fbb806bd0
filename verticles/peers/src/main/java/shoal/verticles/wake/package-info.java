/** Wakes sleeping machines for a request, by Wake-on-LAN from a neighbour. */
@NullMarked
package shoal.verticles.wake;

import org.jspecify.annotations.NullMarked;
