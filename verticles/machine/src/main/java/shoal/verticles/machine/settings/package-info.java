/** What the user chooses for a machine, and the addresses and keys that follow from it. Start at {@code MachineSettings}. */
@NullMarked
package shoal.verticles.machine.settings;

import org.jspecify.annotations.NullMarked;
