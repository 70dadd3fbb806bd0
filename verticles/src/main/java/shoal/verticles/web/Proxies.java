package shoal.verticles.web;

import java.io.IOException;
import java.net.Authenticator;
import java.net.HttpURLConnection;
import java.net.InetSocketAddress;
import java.net.PasswordAuthentication;
import java.net.Proxy;
import java.net.URI;
import java.net.URISyntaxException;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The HTTP and SOCKS 5 proxies of {@code https_proxy}, {@code http_proxy}, {@code all_proxy} and {@code no_proxy}, in either case. */
final class Proxies {
    private static final String BARRED_IN_TUNNELS = "jdk.http.auth.tunneling.disabledSchemes";

    private final Map<String, String> environment;

    Proxies(Map<String, String> environment) {
        this.environment = environment;
    }

    /** An unconnected request. The JVM's own proxy properties apply where the environment names no proxy. */
    HttpURLConnection open(URI address) throws IOException {
        URI proxy = proxyFor(address);
        if (proxy == null) {
            return (HttpURLConnection) address.toURL().openConnection();
        }
        String login = proxy.getUserInfo();
        if (login != null && System.getProperty(BARRED_IN_TUNNELS) == null) {
            System.setProperty(BARRED_IN_TUNNELS, ""); // By default the JDK sends no Basic login with CONNECT.
        }
        boolean socks = !"http".equalsIgnoreCase(proxy.getScheme());
        int usualPort = socks ? 1080 : 80;
        var socket =
                InetSocketAddress.createUnresolved(proxy.getHost(), proxy.getPort() < 0 ? usualPort : proxy.getPort());
        var connection = (HttpURLConnection)
                address.toURL().openConnection(new Proxy(socks ? Proxy.Type.SOCKS : Proxy.Type.HTTP, socket));
        if (login != null) {
            String[] parts = login.split(":", 2);
            var credentials = new PasswordAuthentication(parts[0], (parts.length > 1 ? parts[1] : "").toCharArray());
            connection.setAuthenticator(new Authenticator() {
                @Override
                protected @Nullable PasswordAuthentication getPasswordAuthentication() {
                    return getRequestorType() == RequestorType.PROXY ? credentials : null;
                }
            });
        }
        return connection;
    }

    /** Null for a direct connection. */
    @Nullable URI proxyFor(URI address) throws PermanentFailureException {
        String own = address.getScheme().toLowerCase(Locale.ROOT) + "_proxy";
        String variable = value(own).isEmpty() ? "all_proxy" : own;
        String text = value(variable);
        if (text.isEmpty() || isExempt(address)) {
            return null;
        }
        try {
            URI proxy = new URI(text.contains("://") ? text : "http://" + text);
            String schemes = proxy.getUserInfo() == null ? "(?i)http|socks(5h?)?" : "(?i)http";
            if (String.valueOf(proxy.getScheme()).matches(schemes) && proxy.getHost() != null) {
                return proxy;
            }
        } catch (URISyntaxException malformed) {
            // The message below leaves the value out, since it may hold a password.
        }
        throw new PermanentFailureException(
                variable
                        + " names no supported proxy. Set it to http://[USER:PASSWORD@]HOST:PORT or socks5://HOST:PORT, or unset it.");
    }

    private boolean isExempt(URI address) {
        String host = address.getHost().toLowerCase(Locale.ROOT);
        return host.matches("localhost|127(\\.\\d+){3}|\\[::1]")
                || Stream.of(value("no_proxy").toLowerCase(Locale.ROOT).split("[,\\s]+"))
                        .map(entry -> entry.replaceFirst("^\\*?\\.", ""))
                        .anyMatch(entry -> entry.equals("*")
                                || ("." + host).endsWith("." + entry)
                                || entry.equals(host + ":" + WebClient.port(address)));
    }

    private String value(String variable) {
        return environment
                .getOrDefault(variable, environment.getOrDefault(variable.toUpperCase(Locale.ROOT), ""))
                .strip();
    }
}
