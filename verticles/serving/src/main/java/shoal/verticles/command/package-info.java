/** Answers the envelopes that every role has, and hands the others to their handlers. */
@NullMarked
package shoal.verticles.command;

import org.jspecify.annotations.NullMarked;
