package shoal.codec.base;

import java.util.List;

/**
 * A state machine without I/O. It has no socket, clock, thread, logger or randomness of its own: events come in with
 * the time, and effects go out. Only one thread may use it at a time.
 *
 * @param <I> the events, a sealed family
 * @param <O> the effects, a sealed family
 */
public interface StateMachine<I, O> {
    /**
     * Takes what happened, changes the state, and says what to do, in order.
     *
     * @param nowNanos nanoseconds since an arbitrary start, never going back
     * @return valid until the next call; the caller carries the effects out after this method has returned
     */
    List<O> handle(I input, long nowNanos);

    /** When the machine wants to be called at the latest; {@link Long#MAX_VALUE} for never. */
    long deadlineNanos();
}
