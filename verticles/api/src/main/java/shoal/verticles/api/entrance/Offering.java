package shoal.verticles.api.entrance;

import java.net.InetAddress;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.verticles.bus.PageAccessMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.identity.KeyedChain;
import shoal.verticles.identity.SwarmCertificates;
import shoal.verticles.identity.SwarmNames;
import shoal.verticles.lan.NameResponder;

/**
 * What follows from one moment's address, certificates and listeners: where to listen, and what to tell people and other machines.
 *
 * @param port on which {@code api.host} serves plain HTTP
 */
record Offering(
        Profile.Api api,
        int port,
        EntranceFacts facts,
        LanAddress lan,
        SwarmCertificates.Held held,
        EntranceInput.Listening listeners) {
    private Listeners.Place place(String host, boolean isSecure) {
        return new Listeners.Place(host, isSecure ? api.httpsPort() : port, isSecure);
    }

    /** Where the local network is served: {@code api.host} takes that in, unless it is loopback. */
    private Listeners.Place inLan(boolean isSecure) {
        return place(api.isLoopback() ? lan.host() : api.host(), isSecure);
    }

    Set<Listeners.Place> places() {
        var wanted = new LinkedHashSet<Listeners.Place>();
        if (lan.address() != null && api.isLoopback()) {
            wanted.add(inLan(false));
        }
        if (lan.address() != null && hasCertificate()) {
            wanted.add(inLan(true));
        }
        if (facts.named() != null) {
            wanted.add(place(api.host(), true));
        }
        return wanted;
    }

    NameResponder.@Nullable Names names(SwarmOrigins origins) {
        PageCard own = origins.own();
        return own.securePort() > 0
                        && origins.names() instanceof SwarmNames names
                        && lan.address() instanceof InetAddress address
                ? new NameResponder.Names(
                        address,
                        // One at which the swarm's plain address would fail lets all others answer first.
                        own.number() + (own.port() == sharedPort(own) ? 0 : SwarmNames.NUMBERED),
                        own.hasOwnName() ? names.numbered(own.number()) : null,
                        own.hasSharedName() ? names.shared() : null)
                : null;
    }

    /** @param trouble what has failed in this turn */
    SwarmOrigins origins(@Nullable String trouble) {
        EntranceFacts.WithPeople people = facts.people();
        SwarmNames names = people == null ? null : people.names();
        Map<NodeId, PageCard> others = people == null ? Map.of() : people.cards();
        boolean isOpen = lan.address() != null && (!api.isLoopback() || portOf(inLan(false)) > 0);
        var own = new PageCard(
                lan.host(),
                isOpen ? port : 0,
                people == null ? 0 : people.number(),
                lan.isAnnounced() && held.server() != null ? portOf(inLan(true)) : 0,
                namedOrigin(),
                held.signs());
        String secure = null;
        if (!own.named().isEmpty()) {
            secure = own.named();
        } else if (names != null && own.securePort() > 0) {
            secure = own.hasSharedName() || others.values().stream().anyMatch(PageCard::hasSharedName)
                    ? Listeners.origin(true, names.shared(), PageCard.SHARED_PORT)
                    : own.origins(true, names).findFirst().orElse(null);
        }
        String lasting = names != null && isOpen && sharedPort(own) > 0
                ? Listeners.origin(false, names.shared(), sharedPort(own))
                : null;
        String troubles = Stream.concat(
                        listeners.troubles().stream(), Stream.of(facts.namedTrouble(), trouble, whyNoName(own)))
                .filter(Objects::nonNull)
                .collect(Collectors.joining(" "));
        return new SwarmOrigins(
                new PageAccessMessage.Entrance(
                        Listeners.origin(false, isOpen ? lan.host() : api.hostHere(), port),
                        isOpen ? null : Objects.requireNonNullElse(lan.whyNot(), troubles),
                        lasting,
                        secure,
                        secure != null && own.named().isEmpty() ? held.fingerprint() : null,
                        troubles.isEmpty() ? null : troubles),
                own,
                others,
                names,
                facts.named(),
                held.root());
    }

    /** The plain port in the swarm's address: that of the first machine that answers for its name, or 0. */
    private int sharedPort(PageCard own) {
        return Stream.concat(
                        Stream.of(own),
                        Stream.ofNullable(facts.people()).flatMap(people -> people.cards().values().stream()))
                .filter(card -> card.hasSharedName() && card.port() > 0)
                .min(Comparator.comparingInt(PageCard::number))
                .map(PageCard::port)
                .orElse(0);
    }

    private @Nullable String whyNoName(PageCard own) {
        if (own.hasSharedName() && own.port() > 0 && own.port() != sharedPort(own)) {
            return "This machine's page has port " + own.port() + " and the swarm's address has " + sharedPort(own)
                    + ", so without encryption that address does not reach this machine. Give both one port: shoal config set api.port "
                    + sharedPort(own) + ", and restart Shoal.";
        }
        if (own.securePort() > 0 && !own.hasSharedName() && api.httpsPort() == PageCard.SHARED_PORT) {
            return "TCP port " + PageCard.SHARED_PORT + " is taken, so this machine serves HTTPS on " + own.securePort()
                    + " and does not answer for the swarm's name. Free that port, and restart Shoal.";
        }
        return facts.people() != null && facts.people().maySeeText() && lan.isAnnounced() && !hasCertificate()
                ? "This machine has no certificate for HTTPS yet. It gets one as soon as it reaches the machine of the owner or of an administrator."
                : null;
    }

    /** A name of {@code api.hosts} goes first, since a certificate may have several, or only a wildcard. */
    private String namedOrigin() {
        int securePort = portOf(inLan(true)) > 0 ? portOf(inLan(true)) : portOf(place(api.host(), true));
        return securePort > 0 && facts.named() instanceof KeyedChain named
                ? Stream.concat(api.allowedHosts().stream().sorted(), named.names().stream())
                        .filter(name -> name.matches("[a-z0-9.-]{1,253}") && named.covers(name))
                        .findFirst()
                        .map(name -> Listeners.origin(true, name, securePort))
                        .orElse("")
                : "";
    }

    private int portOf(Listeners.Place place) {
        return listeners.ports().getOrDefault(place, 0);
    }

    private boolean hasCertificate() {
        return facts.named() != null || held.server() != null;
    }
}
