/** How commands find the machine that runs here, and ask it or another by HTTP. Start at {@code MachineStore} and {@code ModelApiClient}. */
@NullMarked
package shoal.verticles.cli.machine;

import org.jspecify.annotations.NullMarked;
