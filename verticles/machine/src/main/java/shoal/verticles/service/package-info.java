/** Runs a machine without a terminal: its log, and the service that the system starts for its user. Start at {@code SystemService} and {@code MachineLog}. */
@NullMarked
package shoal.verticles.service;

import org.jspecify.annotations.NullMarked;
