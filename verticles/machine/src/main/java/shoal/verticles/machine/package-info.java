/** The process behind {@code shoal up} and {@code shoal join}: which roles a machine runs, and what its user can ask of it. Start at {@code RosterMembership}. */
@NullMarked
package shoal.verticles.machine;

import org.jspecify.annotations.NullMarked;
