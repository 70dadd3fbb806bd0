package shoal.verticles.web;

import java.io.IOException;
import java.math.BigInteger;
import java.net.Authenticator;
import java.net.ConnectException;
import java.net.HttpURLConnection;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.PasswordAuthentication;
import java.net.Proxy;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.UnknownHostException;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;

/** The HTTP and SOCKS 5 proxies of {@code https_proxy}, {@code http_proxy}, {@code all_proxy} and {@code no_proxy}, in either case. */
final class ProxySettings {
    private static final String BARRED_IN_TUNNELS = "jdk.http.auth.tunneling.disabledSchemes";
    private static final Pattern TUNNEL_REFUSED = Pattern.compile("Unable to tunnel.*HTTP/\\S+ (4\\d\\d)");
    private static final Pattern ADDRESS_RANGE = Pattern.compile("(\\d+(?:\\.\\d+){3}|[^/]*:[^/]*)(?:/(\\d{1,3}))?");

    /** Whether this thread's request has sent the login. The JDK would repeat a wrong one 20 times, which locks accounts. */
    private static final ThreadLocal<Boolean> LOGIN_SENT = ThreadLocal.withInitial(() -> false);

    private final Map<String, String> variables;

    /** By login. The JDK reuses a connection only for the same authenticator. */
    private final Map<String, Authenticator> authenticators = new ConcurrentHashMap<>();

    ProxySettings(Map<String, String> variables) {
        this.variables = variables;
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
            LOGIN_SENT.remove();
            connection.setAuthenticator(authenticators.computeIfAbsent(login, ProxySettings::authenticator));
        }
        return connection;
    }

    private static Authenticator authenticator(String login) {
        String[] parts = login.split(":", 2);
        return new Authenticator() {
            @Override
            protected @Nullable PasswordAuthentication getPasswordAuthentication() {
                if (getRequestorType() != RequestorType.PROXY || LOGIN_SENT.get()) {
                    return null;
                }
                LOGIN_SENT.set(true);
                return new PasswordAuthentication(parts[0], (parts.length > 1 ? parts[1] : "").toCharArray());
            }
        };
    }

    /** Names the proxy where it, and not the server, made a request fail. */
    IOException explain(URI address, IOException failure) throws PermanentFailureException {
        URI proxy = proxyFor(address);
        if (proxy == null) {
            return failure;
        }
        String name = "the proxy " + WebAddress.shown(proxy);
        String bypass = "no_proxy=" + address.getHost() + " bypasses it";
        Matcher refused = TUNNEL_REFUSED.matcher(String.valueOf(failure.getMessage()));
        if (refused.find() && !refused.group(1).matches("408|429")) {
            return refused.group(1).equals("407")
                    ? loginRefused()
                    : new PermanentFailureException(
                            name + " refuses the connection with " + refused.group(1) + "; " + bypass + ".");
        }
        return failure instanceof ConnectException || failure instanceof UnknownHostException
                ? new IOException(name + " does not answer (" + bypass + ")")
                : failure;
    }

    static PermanentFailureException loginRefused() {
        return new PermanentFailureException(
                "the proxy answers 407: its login is missing or wrong. Set https_proxy and http_proxy to USER:PASSWORD@HOST:PORT.");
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
            String url = text.contains("://") ? text : "http://" + text;
            URI proxy = WebAddress.isMeant(url) ? WebAddress.parse(url) : new URI(url);
            String schemes = proxy.getUserInfo() == null ? "(?i)http|socks(5h?)?" : "(?i)http";
            if (String.valueOf(proxy.getScheme()).matches(schemes) && proxy.getHost() != null) {
                return proxy;
            }
        } catch (URISyntaxException | MalformedException malformed) {
            // The message below leaves the value out, since it may hold a password.
        }
        throw new PermanentFailureException(
                variable
                        + " names no supported proxy. Set it to http://[USER:PASSWORD@]HOST:PORT or socks5://HOST:PORT, or unset it.");
    }

    /** As in curl, loopback is exempt only if no_proxy says so. */
    private boolean isExempt(URI address) {
        String host = address.getHost().toLowerCase(Locale.ROOT).replaceFirst("\\.$", "");
        boolean isLiteral = host.matches("[\\d.]+|\\[.*");
        return Stream.of(value("no_proxy").toLowerCase(Locale.ROOT).split("[,;\\s]+"))
                .map(entry -> entry.replaceAll("^\\*?\\.|\\.$|:" + HttpDownloadClient.port(address) + "$", ""))
                .anyMatch(entry ->
                        entry.equals("*") || (isLiteral ? isInRange(host, entry) : ("." + host).endsWith("." + entry)));
    }

    /** @param entry an IP address, alone or with the length of a prefix */
    private static boolean isInRange(String host, String entry) {
        Matcher range = ADDRESS_RANGE.matcher(entry);
        if (!range.matches()) {
            return false;
        }
        try {
            byte[] address = InetAddress.ofLiteral(host).getAddress();
            byte[] network = InetAddress.ofLiteral(range.group(1)).getAddress();
            int hostBits = range.group(2) == null ? 0 : 8 * network.length - Integer.parseInt(range.group(2));
            return address.length == network.length
                    && new BigInteger(1, address)
                                    .xor(new BigInteger(1, network))
                                    .bitLength()
                            <= hostBits;
        } catch (IllegalArgumentException noAddress) {
            return false;
        }
    }

    private String value(String variable) {
        return variables
                .getOrDefault(variable, variables.getOrDefault(variable.toUpperCase(Locale.ROOT), ""))
                .strip();
    }
}
