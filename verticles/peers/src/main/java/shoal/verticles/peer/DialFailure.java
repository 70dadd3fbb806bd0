package shoal.verticles.peer;

import java.net.ConnectException;

/** The reason why a TCP connection was not made. It goes by the exception's type, since the system words its message in the user's language. */
public enum DialFailure {
    /** The machine is there, and nothing listens on that port. */
    REFUSED,
    TIMED_OUT,
    UNREACHABLE;

    /** For a dial whose own timeout is shorter than the system's, which Java does not tell apart from a refusal. */
    public static DialFailure of(Throwable failure) {
        if (!(failure instanceof ConnectException)) {
            return UNREACHABLE;
        }
        // Netty wraps the system's exception, and has a subclass for its own timeout.
        Throwable origin = failure.getCause() == null ? failure : failure.getCause();
        return origin.getClass() == ConnectException.class ? REFUSED : TIMED_OUT;
    }
}
