package shoal.engine.model;

/** A sequence is longer than a stage's context. Unlike other wrong arguments, this is the asker's mistake and not the program's. */
public final class ContextExceededException extends IllegalArgumentException {
    private static final long serialVersionUID = 1L;

    public ContextExceededException(String message) {
        super(message);
    }
}
