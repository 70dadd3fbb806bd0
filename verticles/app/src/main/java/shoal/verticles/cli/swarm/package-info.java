/** The commands that start, join, plan or check a swarm. Start at {@code UpCommand}. */
@NullMarked
package shoal.verticles.cli.swarm;

import org.jspecify.annotations.NullMarked;
