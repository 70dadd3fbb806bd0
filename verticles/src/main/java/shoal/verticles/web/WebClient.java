package shoal.verticles.web;

import java.io.IOException;
import java.net.ConnectException;
import java.net.HttpURLConnection;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.UnknownHostException;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import javax.net.ssl.HttpsURLConnection;
import javax.net.ssl.SSLSocketFactory;
import org.jspecify.annotations.Nullable;

/**
 * GET requests with the environment's proxies and certificates, for one thread. It uses {@link HttpURLConnection}, whose blocking
 * TLS costs about half the processor time of {@code java.net.http} for one large file.
 */
public final class WebClient {
    private static final int MAX_REDIRECTS = 20;
    private static final int CONNECT_MILLIS = 15_000;
    private static final Set<Integer> REDIRECTS = Set.of(301, 302, 303, 307, 308);

    private final Map<String, String> environment;
    private final Proxies proxies;
    private final @Nullable Bearer bearer;
    private @Nullable SSLSocketFactory tls;

    /** A token that is sent only to the scheme, host and port of {@code origin}. */
    public record Bearer(URI origin, String token) {
        boolean isFor(URI address) {
            return origin.getScheme().equalsIgnoreCase(address.getScheme())
                    && origin.getHost().equalsIgnoreCase(address.getHost())
                    && port(origin) == port(address);
        }

        @Override
        public String toString() {
            return "token for " + origin;
        }
    }

    public WebClient(Map<String, String> environment, @Nullable Bearer bearer) {
        this.environment = environment;
        this.proxies = new Proxies(environment);
        this.bearer = bearer;
    }

    /**
     * Makes one attempt, and follows redirects.
     *
     * @param timeout how long the server may stay silent
     * @throws HttpStatusException unless the status is 200 or 206
     */
    public WebResponse get(URI address, Map<String, String> headers, Duration timeout) throws IOException {
        URI next = address;
        for (int hop = 0; hop <= MAX_REDIRECTS; hop++) {
            WebResponse response = send(next, headers, timeout);
            if (response.status() == 200 || response.status() == 206) {
                return response;
            }
            try (response) {
                if (!REDIRECTS.contains(response.status())
                        || response.header("Location").isEmpty()) {
                    throw response.asFailure();
                }
                next = follow(next, response.header("Location"));
            }
        }
        throw new PermanentFailureException(
                shown(address) + " redirects more than " + MAX_REDIRECTS + " times. Check the address.");
    }

    /** Resolves a link that a server gave, and refuses one that leads from HTTPS to anything else. */
    public static URI follow(URI from, String link) throws PermanentFailureException {
        URI to;
        try {
            to = from.resolve(link.replace(" ", "%20"));
        } catch (IllegalArgumentException malformed) {
            throw new PermanentFailureException(shown(from) + " redirects to a malformed address. Use another server.");
        }
        if (isSecure(from) && !isSecure(to)) {
            throw new PermanentFailureException(
                    shown(from) + " redirects to " + shown(to) + ", which is not encrypted. Use another server.");
        }
        return to;
    }

    private WebResponse send(URI address, Map<String, String> headers, Duration timeout) throws IOException {
        if (!isHttp(address)) {
            throw new PermanentFailureException(shown(address) + " is no http or https address. Check the address.");
        }
        HttpURLConnection connection = proxies.open(URI.create(address.toASCIIString()));
        if (connection instanceof HttpsURLConnection secure) {
            if (tls == null) {
                tls = SystemTrustManager.context(environment).getSocketFactory();
            }
            secure.setSSLSocketFactory(tls);
        }
        connection.setInstanceFollowRedirects(false);
        connection.setConnectTimeout(CONNECT_MILLIS);
        connection.setReadTimeout(Math.clamp(timeout.toMillis(), 1, Integer.MAX_VALUE));
        connection.setRequestProperty("User-Agent", "shoal");
        connection.setRequestProperty("Accept-Encoding", "identity");
        headers.forEach(connection::setRequestProperty);
        if (bearer != null && bearer.isFor(address)) {
            connection.setRequestProperty("Authorization", "Bearer " + bearer.token);
        }
        try {
            return new WebResponse(connection, address);
        } catch (ConnectException | UnknownHostException failure) {
            URI proxy = proxies.proxyFor(address);
            throw proxy == null ? failure : new IOException("the proxy " + shown(proxy) + " does not answer");
        }
    }

    /** Whether a request can be sent to this address. */
    public static boolean isHttp(URI address) {
        return address.getHost() != null
                && address.getPort() <= 65_535
                && (isSecure(address) || "http".equalsIgnoreCase(address.getScheme()));
    }

    private static boolean isSecure(URI address) {
        return "https".equalsIgnoreCase(address.getScheme());
    }

    static int port(URI address) {
        return address.getPort() >= 0 ? address.getPort() : isSecure(address) ? 443 : 80;
    }

    /** The address without login and query, which may be secret. */
    public static String shown(URI address) {
        return address.toString().replaceFirst("[?#].*", "").replaceFirst("//[^/]*@", "//");
    }

    /** Why a request failed, as a clause for the user. */
    public static String reason(IOException failure) {
        if (failure.getCause() instanceof CertificateException refused) {
            return "this system does not trust the server's certificate (" + refused.getMessage() + ")";
        }
        return switch (failure) {
            case UnknownHostException _ -> "there is no host by that name";
            case ConnectException _ -> "nobody answers there";
            case SocketTimeoutException _ -> "the server has sent nothing for too long";
            default -> Objects.requireNonNullElse(failure.getMessage(), failure.toString());
        };
    }
}
