/** What a command or a machine takes from its process, as one value that {@code main} makes. */
@NullMarked
package shoal.verticles.environment;

import org.jspecify.annotations.NullMarked;
