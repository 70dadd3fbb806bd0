package shoal.verticles.web;

import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.util.Map;
import java.util.TreeMap;

/** A response whose headers have arrived. Closing it drops what is unread of the body. */
public final class WebResponse implements AutoCloseable {
    private final HttpURLConnection connection;
    private final URI address;
    private final int status;
    private final Map<String, String> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);

    WebResponse(HttpURLConnection connection, URI address) throws IOException {
        this.connection = connection;
        this.address = address;
        this.status = connection.getResponseCode();
        connection.getHeaderFields().forEach((name, values) -> {
            if (name != null) { // The status line has no name.
                headers.put(name, String.join(", ", values));
            }
        });
    }

    /** The address that answered, after all redirects. */
    public URI address() {
        return address;
    }

    int status() {
        return status;
    }

    /** Empty if there is none. */
    public String header(String name) {
        return headers.getOrDefault(name, "");
    }

    /** The body's length, or -1 if the server does not state it. */
    long length() {
        return connection.getContentLengthLong();
    }

    public InputStream body() throws IOException {
        return connection.getInputStream();
    }

    HttpStatusException asFailure() {
        return new HttpStatusException(status, headers);
    }

    @Override
    public void close() {
        try {
            body().close(); // The JDK keeps the connection for the next request, unless much is unread.
        } catch (IOException noBody) {
            connection.disconnect();
        }
    }
}
