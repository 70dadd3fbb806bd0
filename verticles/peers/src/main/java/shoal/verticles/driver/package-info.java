/** Gives machines of {@code codec} real time and real events. Start at {@code StateMachineDriver} and {@code BackoffTimer}. */
@NullMarked
package shoal.verticles.driver;

import org.jspecify.annotations.NullMarked;
