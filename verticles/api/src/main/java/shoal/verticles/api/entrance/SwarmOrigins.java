package shoal.verticles.api.entrance;

import io.vertx.core.http.HttpServerRequest;
import java.net.InetAddress;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.verticles.api.http.AllowedOrigins;
import shoal.verticles.api.http.OriginPolicy;
import shoal.verticles.bus.PageAccessMessage;
import shoal.verticles.identity.KeyedChain;
import shoal.verticles.identity.SwarmNames;

/**
 * Where the swarm serves its page at one moment, as one machine knows it.
 *
 * @param names null while the swarm has no people
 * @param named the certificate of {@code api.certFile}
 * @param root the authority's, as PEM
 */
record SwarmOrigins(
        PageAccessMessage.Entrance entrance,
        PageCard own,
        Map<NodeId, PageCard> others,
        @Nullable SwarmNames names,
        @Nullable KeyedChain named,
        @Nullable String root)
        implements AllowedOrigins {
    private static final Pattern ORIGIN = Pattern.compile("(https?)://(.*?)(?::\\d+)?");
    private static final Pattern IPV4 = Pattern.compile("(?:(?:25[0-5]|(?:2[0-4]|1\\d|[1-9])?\\d)(?:\\.(?!$)|$)){4}");

    @Override
    public boolean hasHost(String host) {
        return named != null && named.covers(host)
                || names != null
                        && (names.all().contains(host)
                                || own.port() > 0
                                        && host.replaceAll("[\\[\\]]", "").equals(own.address()));
    }

    @Override
    public boolean hasOrigin(String origin) {
        Matcher parts = ORIGIN.matcher(origin);
        if (names == null || !parts.matches()) {
            return false;
        }
        String host = parts.group(2);
        boolean isListed = Stream.of(false, true)
                .flatMap(secure -> origins(secure, _ -> true))
                .anyMatch(origin::equals);
        if (parts.group(1).equals("https")) {
            return isListed || names.all().contains(host) || named != null && named.covers(host);
        }
        return isListed
                || (names.all().contains(host) || mayBeFormerAddress(host))
                        && cards().anyMatch(card ->
                                card.port() > 0 && origin.equals(Listeners.origin(false, host, card.port())));
    }

    /**
     * An open page keeps the address that its machine had, which no machine need remember after a restart. So such a page is admitted, and
     * gets only what its person's key allows. A page must therefore not take CORS as proof that a machine is of its swarm.
     */
    private static boolean mayBeFormerAddress(String host) {
        return IPV4.matcher(host).matches() && InetAddress.ofLiteral(host).isSiteLocalAddress();
    }

    private Stream<PageCard> cards() {
        return Stream.concat(Stream.of(own), others.values().stream());
    }

    /** This machine's first. */
    Stream<String> origins(boolean secure, Predicate<NodeId> isOn) {
        return names == null
                ? Stream.empty()
                : Stream.concat(own.origins(secure, names), originsOfOthers(secure, isOn));
    }

    Stream<String> originsOfOthers(boolean secure, Predicate<NodeId> isMeant) {
        return !(names instanceof SwarmNames all)
                ? Stream.empty()
                : others.entrySet().stream()
                        .filter(other -> isMeant.test(other.getKey()))
                        .flatMap(other -> other.getValue().origins(secure, all));
    }

    /**
     * For a page's {@code connect-src}, which cannot name an IPv6 address. A page keeps its policy, so every name is there, used or not.
     * A proxy takes only 4 KiB of headers, so the list has nothing that the page cannot use: behind {@code api.proxyPort} it turns to no
     * other machine, and under HTTPS to no plain address.
     */
    List<String> sources(HttpServerRequest page, OriginPolicy access) {
        if (access.isFromProxy(page)) {
            return List.of();
        }
        return Stream.of(
                        Stream.ofNullable(names)
                                .flatMap(all -> all.all().stream())
                                .flatMap(name -> Stream.of("https://" + name + ":*", "http://" + name + ":*")),
                        origins(false, _ -> true).filter(origin -> !origin.contains("[")),
                        cards().map(PageCard::named))
                .flatMap(each -> each)
                .filter(source -> source.startsWith(page.isSSL() ? "https:" : "http"))
                .distinct()
                .toList();
    }
}
