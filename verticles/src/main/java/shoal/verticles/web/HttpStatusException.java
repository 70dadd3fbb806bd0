package shoal.verticles.web;

import java.io.IOException;
import java.util.Map;

/** A server answered with a status that is neither a success nor a redirect. */
public final class HttpStatusException extends IOException {
    private static final long serialVersionUID = 1L;

    private final int status;
    private final transient Map<String, String> headers;

    HttpStatusException(int status, Map<String, String> headers) {
        super("the server answers " + status + (status == 429 ? " (too many requests)" : ""));
        this.status = status;
        this.headers = headers;
    }

    public int status() {
        return status;
    }

    /** Empty if the response had none. */
    public String header(String name) {
        return headers.getOrDefault(name, "");
    }

    /** Whether the same request may succeed later. */
    public boolean isTransient() {
        return status == 408 || status == 429 || status >= 500;
    }
}
