/** Hands Shoal itself to other machines, and installs it for one user. Start at {@code ProgramDistributor} and {@code Installation}. */
@NullMarked
package shoal.verticles.install;

import org.jspecify.annotations.NullMarked;
