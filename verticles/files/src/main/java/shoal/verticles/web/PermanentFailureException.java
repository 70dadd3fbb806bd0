package shoal.verticles.web;

import java.io.IOException;

/** A failure that another attempt would only repeat. Its message gives cause and remedy. */
public final class PermanentFailureException extends IOException {
    private static final long serialVersionUID = 1L;

    public PermanentFailureException(String message) {
        super(message);
    }
}
