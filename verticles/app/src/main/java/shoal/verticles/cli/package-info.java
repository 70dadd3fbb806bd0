/** The program's entry: it starts the JVM with its flags and picks the command, which is one class in a sub-package. */
@NullMarked
package shoal.verticles.cli;

import org.jspecify.annotations.NullMarked;
