/** The one fixture with which tests and benches start machines, roles and commands. It is not in shoal.jar. */
@NullMarked
package shoal.verticles.testbed;

import org.jspecify.annotations.NullMarked;
