/** What every bench tells: the machine, the command line, a table, ratios; on the screen or as JSON. Start at {@code Report} and {@code Machine}. */
@NullMarked
package shoal.bench.report;

import org.jspecify.annotations.NullMarked;
