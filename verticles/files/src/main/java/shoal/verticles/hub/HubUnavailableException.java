package shoal.verticles.hub;

import java.io.IOException;

/** The hub cannot be asked, because it does not answer or offline mode is set. It says nothing about the model. */
public final class HubUnavailableException extends IOException {
    private static final long serialVersionUID = 1L;

    HubUnavailableException(String message) {
        super(message);
    }
}
