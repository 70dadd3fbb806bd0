package shoal.verticles.tracker;

import io.vertx.core.http.HttpServerRequest;
import io.vertx.core.net.HostAndPort;
import io.vertx.core.net.SocketAddress;
import java.net.InetAddress;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.PeerAddress;
import shoal.verticles.config.Profile;

/**
 * Determines where a request comes from, whether its page may use the tracker, and how its sender reaches this machine.
 */
final class Visitors {
    private static final String FORWARDED_FOR = "X-Forwarded-For";
    private static final Pattern LOOPBACK = Pattern.compile("(.*\\.)?localhost|127(\\.\\d+){3}|\\[::1]");

    private final Set<String> origins;
    private final boolean loopback;
    private final InetAddress seederHost;
    private final List<InetAddress> advertised;

    /** @param advertised where the internet reaches this machine, if a router stands between */
    Visitors(Profile.Tracker settings, InetAddress seederHost, List<InetAddress> advertised) {
        origins = settings.allowedOrigins();
        loopback = settings.address().isLoopbackAddress();
        this.seederHost = seederHost;
        this.advertised = advertised;
    }

    static PeerAddress of(SocketAddress address) {
        return Objects.requireNonNull(literal(address.hostAddress()));
    }

    /** Only a reverse proxy on this machine is believed, and only in the entry that it has added itself. */
    static PeerAddress sender(HttpServerRequest request) {
        PeerAddress direct = of(request.remoteAddress());
        String chain = String.join(",", request.headers().getAll(FORWARDED_FOR));
        return direct.isLoopback() && !chain.isEmpty()
                ? Objects.requireNonNullElse(
                        literal(chain.substring(chain.lastIndexOf(',') + 1).strip()), direct)
                : direct;
    }

    /** Any page can point its own name at loopback (DNS rebinding), so there the Host header counts only behind a proxy. */
    boolean allows(String origin, HttpServerRequest request) {
        String page = origin.toLowerCase(Locale.ROOT);
        String host = page.replaceFirst("^https?://(.*?)(:\\d+)?$", "$1");
        HostAndPort asked = request.authority();
        boolean ownHost = asked != null
                && asked.host().equalsIgnoreCase(host)
                && (!loopback || request.headers().contains(FORWARDED_FOR));
        return origins.contains("*")
                || origins.contains(page)
                || !host.equals(page) && (ownHost || LOOPBACK.matcher(host).matches());
    }

    /** The address under which the sender reaches the seeder, which itself announces over loopback; null if there is none. */
    @Nullable PeerAddress seederFor(HttpServerRequest request, PeerAddress sender) {
        if (seederHost.isLoopbackAddress()) {
            return sender.isLoopback() ? PeerAddress.of(seederHost.getAddress(), 0) : null;
        }
        if (!sender.isLocal() && !advertised.isEmpty()) {
            return PeerAddress.of(advertised.getFirst().getAddress(), 0);
        }
        if (!seederHost.isAnyLocalAddress()) {
            return PeerAddress.of(seederHost.getAddress(), 0);
        }
        // Behind a router that forwards the port, only the Host header has the address that the client used.
        HostAndPort asked = request.authority();
        PeerAddress named = asked == null ? null : literal(asked.host());
        PeerAddress used = named != null && named.withPort(1).isUnicast() ? named : of(request.localAddress());
        return used.isLoopback() && !sender.isLoopback() ? null : used;
    }

    private static @Nullable PeerAddress literal(String host) {
        try {
            return PeerAddress.of(
                    InetAddress.ofLiteral(host.replaceFirst("%.*", "")).getAddress(), 0);
        } catch (IllegalArgumentException name) {
            return null;
        }
    }
}
