package shoal.verticles.web;

import java.io.IOException;
import java.net.ConnectException;
import java.net.HttpURLConnection;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.util.Base64;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;
import javax.net.ssl.HttpsURLConnection;
import javax.net.ssl.SSLSocketFactory;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.WebAddress;

/**
 * GET requests with the environment's proxies, certificates and logins. This class is thread-safe. It uses
 * {@link HttpURLConnection}, whose blocking TLS costs about half the processor time of {@code java.net.http} for one
 * large file.
 */
public final class HttpDownloadClient {
    private static final int MAX_REDIRECTS = 20;
    private static final int CONNECT_MILLIS = 15_000;
    private static final Set<Integer> REDIRECTS = Set.of(301, 302, 303, 307, 308);

    private final Map<String, String> variables;
    private final ProxySettings proxies;
    private final BearerTokens tokens;
    private final @Nullable Consumer<URI> guard;
    private @Nullable SSLSocketFactory tls;
    private @Nullable Netrc netrc;

    /** Reads no file before the first request. */
    public HttpDownloadClient(Map<String, String> variables, BearerTokens tokens) {
        this(variables, tokens, null);
    }

    /**
     * Returns a client for untrusted addresses. It sends none of this user's logins.
     *
     * @param guard sees each address before it is asked, those of redirects too, and throws to refuse it
     */
    public static HttpDownloadClient anonymous(Map<String, String> variables, Consumer<URI> guard) {
        return new HttpDownloadClient(variables, BearerTokens.NONE, guard);
    }

    private HttpDownloadClient(Map<String, String> variables, BearerTokens tokens, @Nullable Consumer<URI> guard) {
        this.guard = guard;
        this.variables = variables;
        this.proxies = new ProxySettings(variables);
        this.tokens = tokens;
    }

    /**
     * Makes one attempt, and follows redirects.
     *
     * @param timeout how long the server may stay silent
     * @throws HttpStatusException unless the status is 200 or 206
     */
    public HttpDownloadResponse get(URI address, Map<String, String> headers, Duration timeout) throws IOException {
        return get(address, address, headers, timeout);
    }

    /** @param start where {@code address} is known to redirect to */
    HttpDownloadResponse get(URI address, URI start, Map<String, String> headers, Duration timeout) throws IOException {
        URI next = start;
        for (int hop = 0; hop <= MAX_REDIRECTS; hop++) {
            HttpDownloadResponse response = send(address, next, headers, timeout);
            if (response.status() == 200 || response.status() == 206) {
                return response;
            }
            try (response) {
                next = targetOf(response);
            }
        }
        throw endless(address);
    }

    /**
     * Follows redirects, without any header of a request, for as long as they lead to addresses that pass the test.
     *
     * @return the first address that does not, which has not been asked; or the one that has the content itself
     */
    URI redirect(URI address, Predicate<URI> redirects, Duration timeout) throws IOException {
        URI next = address;
        for (int hop = 0; hop <= MAX_REDIRECTS; hop++) {
            if (!redirects.test(next)) {
                return next;
            }
            try (HttpDownloadResponse response = send(address, next, Map.of(), timeout)) {
                // Some servers refuse a request for all of a large file with 400.
                if (response.status() == 200 || response.status() == 400) {
                    return next;
                }
                next = targetOf(response);
            }
        }
        throw endless(address);
    }

    private static URI targetOf(HttpDownloadResponse response) throws IOException {
        if (!REDIRECTS.contains(response.status())
                || response.header("Location").isEmpty()) {
            throw response.asFailure();
        }
        return follow(response.address(), response.header("Location"));
    }

    private static PermanentFailureException endless(URI address) {
        return new PermanentFailureException(
                WebAddress.shown(address) + " redirects more than " + MAX_REDIRECTS + " times. Check the address.");
    }

    /** Resolves a link that a server gave, and refuses one that leads from HTTPS to anything else. */
    public static URI follow(URI from, String link) throws PermanentFailureException {
        URI to;
        try {
            // URI.resolve follows RFC 2396, which drops the last segment before a link that is only a query.
            to = from.resolve(WebAddress.escape(link.startsWith("?") ? from.getRawPath() + link : link));
        } catch (IllegalArgumentException malformed) {
            throw new PermanentFailureException(
                    WebAddress.shown(from) + " redirects to a malformed address. Use another server.");
        }
        if (isSecure(from) && !isSecure(to)) {
            throw new PermanentFailureException(WebAddress.shown(from) + " redirects to " + WebAddress.shown(to)
                    + ", which is not encrypted. Use another server.");
        }
        return to;
    }

    private HttpDownloadResponse send(URI asked, URI address, Map<String, String> headers, Duration timeout)
            throws IOException {
        if (!isHttp(address)) {
            throw new PermanentFailureException(
                    WebAddress.shown(address) + " is no http or https address. Check the address.");
        }
        if (guard != null) {
            guard.accept(address);
        }
        HttpURLConnection connection =
                proxies.open(URI.create(address.toASCIIString().replaceFirst("^(\\w+://)[^/?#]*@", "$1")));
        if (connection instanceof HttpsURLConnection secure) {
            secure.setSSLSocketFactory(tls());
        }
        connection.setInstanceFollowRedirects(false);
        connection.setConnectTimeout(CONNECT_MILLIS);
        connection.setReadTimeout(Math.clamp(timeout.toMillis(), 1, Integer.MAX_VALUE));
        connection.setRequestProperty("User-Agent", "shoal");
        connection.setRequestProperty("Accept-Encoding", "identity");
        headers.forEach(connection::setRequestProperty);
        String authorization = authorization(asked, address);
        if (!authorization.isEmpty()) {
            connection.setRequestProperty("Authorization", authorization);
        }
        try {
            var response = new HttpDownloadResponse(connection, address);
            if (response.status() != 407) {
                return response;
            }
            response.close();
        } catch (IOException failure) {
            throw proxies.explain(address, failure);
        }
        throw ProxySettings.loginRefused();
    }

    /** A login in the address comes first, then a token, then .netrc. Empty if none is meant for this server. */
    private String authorization(URI asked, URI address) throws IOException {
        String login = (isSameOrigin(asked, address) ? asked : address).getUserInfo();
        if (login == null && guard == null) {
            String token = tokens.tokenFor(address);
            if (!token.isEmpty()) {
                return "Bearer " + token;
            }
            login = netrc().login(address.getHost());
        }
        if (login == null) {
            return "";
        }
        String pair = login.contains(":") ? login : login + ":";
        return "Basic " + Base64.getEncoder().encodeToString(pair.getBytes(StandardCharsets.UTF_8));
    }

    private synchronized Netrc netrc() throws IOException {
        if (netrc == null) {
            netrc = Netrc.of(variables);
        }
        return netrc;
    }

    private synchronized SSLSocketFactory tls() {
        if (tls == null) {
            tls = SystemTrustManager.context(variables).getSocketFactory();
        }
        return tls;
    }

    /** Whether two http or https addresses have the same scheme, host and port. */
    public static boolean isSameOrigin(URI one, URI other) {
        return isSecure(one) == isSecure(other)
                && one.getHost().equalsIgnoreCase(other.getHost())
                && port(one) == port(other);
    }

    /** @param origins may hold {@code *} for all */
    public static boolean isAmong(Set<String> origins, URI address) {
        return origins.contains("*")
                || origins.stream()
                        .flatMap(origin -> WebAddress.tryParse(origin).stream())
                        .anyMatch(origin -> isSameOrigin(origin, address));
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

    /** Whether a request failed on the server's certificate, which no further attempt changes. */
    public static boolean isUntrusted(IOException failure) {
        return failure.getCause() instanceof CertificateException;
    }

    /** Why a request failed, as a clause for the user. */
    public static String reason(IOException failure) {
        if (failure.getCause() instanceof CertificateException refused) {
            return "this system does not trust the server's certificate (" + refused.getMessage() + ")";
        }
        return switch (failure) {
            case PermanentFailureException _ -> String.valueOf(failure.getMessage());
            case UnknownHostException _ -> "there is no host by that name";
            case ConnectException _ -> "nothing answers there";
            case SocketTimeoutException _ -> "the server has sent nothing for too long";
            default -> WebAddress.redact(Objects.requireNonNullElse(failure.getMessage(), failure.toString()));
        };
    }
}
