/** Runs a machine without a terminal: its log, and the service that the system starts for its user. */
@NullMarked
package shoal.verticles.service;

import org.jspecify.annotations.NullMarked;
