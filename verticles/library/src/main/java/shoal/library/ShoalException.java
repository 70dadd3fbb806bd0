package shoal.library;

import org.jspecify.annotations.Nullable;

/** A model or a swarm could not do what was asked. The message names cause and remedy. */
public final class ShoalException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /** What went wrong, for programs. Later versions may add reasons. */
    public enum Reason {
        /** The file is missing, damaged or not supported, or the swarm serves no model of that name. */
        NO_MODEL,
        /** The model cannot do this: it has no chat template, it is of another kind, or no grammar can hold the schema. */
        INVALID_REQUEST,
        /** The prompt leaves no room in the context, or a text is too long to embed. */
        CONTEXT_FULL,
        /** The swarm cannot be reached, is silent, is not ready or has too many requests. A later try may succeed. */
        UNAVAILABLE,
        /** The swarm refuses the API key or the address. */
        UNAUTHORIZED,
        /** The answer does not make a value of the wanted type. */
        INVALID_ANSWER,
        /** The model called tools more often than {@link Options#maxToolRounds} allows. */
        TOO_MANY_TOOL_ROUNDS,
        /** The stream was closed, or the thread was interrupted; it then keeps its interrupt status. */
        CANCELLED,
        /** The model was closed. */
        CLOSED,
        /** Anything else failed, such as a device or the memory. */
        FAILED
    }

    /** What went wrong. */
    private final Reason reason;

    ShoalException(Reason reason, String message) {
        this(reason, message, null);
    }

    ShoalException(Reason reason, String message, @Nullable Throwable cause) {
        super(message, cause);
        this.reason = reason;
    }

    /** {@return what went wrong} */
    public Reason reason() {
        return reason;
    }
}
