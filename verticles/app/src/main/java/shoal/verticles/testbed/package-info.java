/** The one fixture with which tests and benches start machines, roles and commands. It is not in shoal.jar. Start at {@code Testbed} and {@code Computer}. */
@NullMarked
package shoal.verticles.testbed;

import org.jspecify.annotations.NullMarked;
