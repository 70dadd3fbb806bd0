/** Hands Shoal itself to other machines, and installs it for one user. */
@NullMarked
package shoal.verticles.install;

import org.jspecify.annotations.NullMarked;
