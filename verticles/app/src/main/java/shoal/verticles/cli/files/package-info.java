/** The commands that move files or manage the store, and the lookup of a model's file by its name. Start at {@code FetchCommand}. */
@NullMarked
package shoal.verticles.cli.files;

import org.jspecify.annotations.NullMarked;
