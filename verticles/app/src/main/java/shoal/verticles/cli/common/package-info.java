/** What all commands share: the log, the error line, standard output, progress lines and the version. Start at {@code ErrorLine} and {@code Terminal}. */
@NullMarked
package shoal.verticles.cli.common;

import org.jspecify.annotations.NullMarked;
