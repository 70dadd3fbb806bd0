/** The files beside the jar, and the process's session. */
@NullMarked
package shoal.bridge.internal.library;

import org.jspecify.annotations.NullMarked;
