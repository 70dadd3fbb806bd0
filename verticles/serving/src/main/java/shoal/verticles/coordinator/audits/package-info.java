/** The checks of an answer: signed claims, recomputation, and the ban list. */
@NullMarked
package shoal.verticles.coordinator.audits;

import org.jspecify.annotations.NullMarked;
