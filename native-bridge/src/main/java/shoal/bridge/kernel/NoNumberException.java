package shoal.bridge.kernel;

/** Between layers stands a value that is no number where one must be chosen by it. The stage looks for the cause. */
public final class NoNumberException extends IllegalStateException {
    private static final long serialVersionUID = 1;

    public NoNumberException(String message) {
        super(message);
    }
}
