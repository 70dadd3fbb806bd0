package shoal.verticles.web;

import java.io.IOException;
import java.io.InputStream;
import java.io.PushbackInputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.zip.GZIPInputStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.WebAddress;

/** A response whose headers have arrived. Closing it drops what is unread of the body. */
public final class HttpDownloadResponse implements AutoCloseable {
    private static final int SNIFFED_BYTES = 512;
    private static final Pattern BINARY = Pattern.compile("[\\x00-\\x08\\x0e-\\x1f]");
    private static final Pattern HTML = Pattern.compile("(?i)<(!doctype html|html|head|body|script|meta|title)[\\s>]");

    /** Object stores repeat whatever an uploader put into Content-Encoding; these values leave the bytes as they are. */
    private static final Set<String> NO_ENCODING = Set.of("", "identity", "none", "binary", "utf-8", "aws-chunked");

    private final HttpURLConnection connection;
    private final URI address;
    private final int status;
    private final Map<String, String> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    private @Nullable PushbackInputStream body;
    private @Nullable String leadingText;

    HttpDownloadResponse(HttpURLConnection connection, URI address) throws IOException {
        this.connection = connection;
        this.address = address;
        this.status = connection.getResponseCode();
        connection.getHeaderFields().forEach((name, values) -> {
            if (name != null) { // The status line has no name.
                headers.put(name, asUtf8(String.join(", ", values)));
            }
        });
    }

    /** The JDK reads headers as Latin-1, but servers put file names into Location and Content-Disposition as raw UTF-8. */
    private static String asUtf8(String value) {
        String decoded = new String(value.getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8);
        return decoded.contains("\uFFFD") ? value : decoded;
    }

    /** The address that answered, after all redirects. */
    public URI address() {
        return address;
    }

    public int status() {
        return status;
    }

    /** Empty if there is none. */
    public String header(String name) {
        return headers.getOrDefault(name, "");
    }

    /** The decoded body's length, or -1 if the server does not state it. */
    public long length() {
        return isEncoded() || !header("Transfer-Encoding").isEmpty() ? -1 : connection.getContentLengthLong();
    }

    /** What If-Range can ask by: the strong entity tag, else the date. Empty if there is neither, or ranges count encoded bytes. */
    public String validator() {
        String tag = strongTag();
        return tag.isEmpty() && !isEncoded() ? header("Last-Modified") : tag;
    }

    /** The entity tag, if it vouches for each byte of the decoded body; else empty. */
    public String strongTag() {
        return isEncoded() || header("ETag").startsWith("W/") ? "" : header("ETag");
    }

    /** Whether this range is of the version that was asked for. Some servers ignore If-Range, and send a range of whatever they have, so it must name its version. */
    boolean continues(String asked) {
        return !isEncoded() && (asked.isEmpty() || asked.equals(validator()) || asked.equals(header("Last-Modified")));
    }

    /** Whether the server ignored {@code Accept-Encoding: identity}. Some label a .gz file so, which is wanted as it is. */
    public boolean isEncoded() {
        return !NO_ENCODING.contains(encoding())
                && !(isGzip() && address.getPath().matches(".*\\.t?gz"));
    }

    private String encoding() {
        return header("Content-Encoding").toLowerCase(Locale.ROOT);
    }

    private boolean isGzip() {
        return encoding().matches("(x-)?gzip");
    }

    /** The decoded body. @throws PermanentFailureException for an encoding other than gzip, or an encoded range */
    public InputStream body() throws IOException {
        return decoded();
    }

    private PushbackInputStream decoded() throws IOException {
        if (body == null) {
            if (isEncoded() && (!isGzip() || status == 206)) {
                throw new PermanentFailureException(
                        WebAddress.shown(address) + " comes with Content-Encoding: " + encoding()
                                + ", although plain bytes were asked for. Turn compression off there, or use another server.");
            }
            InputStream raw = connection.getInputStream();
            body = new PushbackInputStream(isEncoded() ? new GZIPInputStream(raw, 1 << 16) : raw, SNIFFED_BYTES);
        }
        return body;
    }

    /** The beginning of a body that is text, without leading blanks; empty for a binary one. The bytes stay unread. */
    public String leadingText() throws IOException {
        if (leadingText == null) {
            leadingText = sniff(decoded());
        }
        return leadingText;
    }

    private static String sniff(PushbackInputStream in) throws IOException {
        var bytes = new byte[SNIFFED_BYTES];
        int filled = 0;
        String text = "";
        while (filled < bytes.length && !BINARY.matcher(text).find()) {
            int count = in.read(bytes, filled, bytes.length - filled);
            if (count < 0) {
                break;
            }
            filled += count;
            text = new String(bytes, 0, filled, StandardCharsets.UTF_8);
        }
        in.unread(bytes, 0, filled);
        return BINARY.matcher(text).find() ? "" : text.replace("\uFEFF", "").strip();
    }

    /**
     * Whether the body is a web page. The content type alone does not suffice, because scripts send files as text/html
     * by default.
     */
    public boolean isPage() throws IOException {
        if (status != 200) {
            return false;
        }
        String text = leadingText();
        return text.startsWith("<")
                && (header("Content-Type").toLowerCase(Locale.ROOT).contains("html")
                        || HTML.matcher(text).lookingAt());
    }

    HttpStatusException asFailure() {
        return new HttpStatusException(status, headers);
    }

    @Override
    public void close() {
        try {
            // The JDK keeps the connection for the next request, unless much is unread.
            (body == null ? connection.getInputStream() : body).close();
        } catch (IOException noBody) {
            connection.disconnect();
        }
    }
}
