package shoal.verticles.api.entrance;

import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.verticles.api.http.OwnOrigins;
import shoal.verticles.bus.Local;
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
        Local.Entrance entrance,
        PageCard own,
        Map<NodeId, PageCard> others,
        @Nullable SwarmNames names,
        @Nullable KeyedChain named,
        @Nullable String root)
        implements OwnOrigins {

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
        String host = origin.replaceFirst("^https://(.*?)(:\\d+)?$", "$1");
        return names != null
                && (origin.startsWith("https://") && (names.all().contains(host) || named != null && named.covers(host))
                        || Stream.of(false, true)
                                .flatMap(secure -> origins(secure, _ -> true))
                                .anyMatch(origin::equals));
    }

    /** This machine's first. */
    Stream<String> origins(boolean secure, Predicate<NodeId> isOn) {
        return !(names instanceof SwarmNames all)
                ? Stream.empty()
                : Stream.concat(
                                Stream.of(own),
                                others.entrySet().stream()
                                        .filter(other -> isOn.test(other.getKey()))
                                        .map(Map.Entry::getValue))
                        .flatMap(card -> card.origins(secure, all));
    }

    /** For a page's {@code connect-src}, which cannot name an IPv6 address. A page keeps its policy, so every name is there, used or not. */
    List<String> sources() {
        return Stream.of(
                        Stream.ofNullable(names)
                                .flatMap(all -> all.all().stream())
                                .map(name -> "https://" + name + ":*"),
                        origins(false, _ -> true).filter(origin -> !origin.contains("[")),
                        Stream.concat(Stream.of(own), others.values().stream()).map(PageCard::named))
                .flatMap(each -> each)
                .filter(source -> !source.isEmpty())
                .distinct()
                .toList();
    }
}
