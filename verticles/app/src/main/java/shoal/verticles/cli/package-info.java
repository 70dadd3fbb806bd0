/** The program's entry: it starts the JVM with its flags and picks the command, which is one class in a sub-package. Start at {@code Relaunch} and {@code ShoalCommand}. */
@NullMarked
package shoal.verticles.cli;

import org.jspecify.annotations.NullMarked;
