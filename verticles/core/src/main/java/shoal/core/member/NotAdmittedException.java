package shoal.core.member;

/** An invitation does not let a machine in. The message has cause and remedy, and nothing of the code. */
public final class NotAdmittedException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public NotAdmittedException(String message) {
        super(message);
    }
}
