/** What a command or a machine takes from its process, as one value that {@code main} makes. Start at {@code Environment}. */
@NullMarked
package shoal.verticles.environment;

import org.jspecify.annotations.NullMarked;
