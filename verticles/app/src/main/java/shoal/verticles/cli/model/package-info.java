/** The commands that run, inspect or make a model, and their options. Start at {@code GenerateCommand}. */
@NullMarked
package shoal.verticles.cli.model;

import org.jspecify.annotations.NullMarked;
