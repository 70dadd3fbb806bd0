package shoal.verticles.api.entrance;

import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.verticles.identity.Authority;
import shoal.verticles.identity.SwarmNames;
import shoal.verticles.order.MemberOrder;

/**
 * Where one machine serves the page, as it tells the other members.
 *
 * @param address in its local network; empty if it serves nothing there
 * @param port of plain HTTP at that address, or 0
 * @param number of its name, from 1; above {@link SwarmNames#NUMBERED} it has none
 * @param securePort of HTTPS under the swarm's names, or 0
 * @param named the origin of its {@code api.certFile}, or empty
 * @param signs the authority that it holds
 */
record PageCard(String address, int port, int number, int securePort, String named, Authority.@Nullable Id signs) {
    /** The port in the swarm's address. A machine on another one must not answer for that name. */
    static final int SHARED_PORT = 8443;

    static final PageCard CLOSED = new PageCard("", 0, 0, 0, "", null);

    /** All of it goes into headers. */
    PageCard {
        if (!address.matches("[0-9a-f.:]{0,45}") || !named.matches("(https://[a-z0-9.-]{1,253}(:\\d{1,5})?)?")) {
            throw new MalformedException("a page's address is neither an IP address nor an origin with HTTPS");
        }
    }

    static PageCard of(MemberOrder.Entrance told) {
        Authority.Id signs = told.signs() instanceof MemberOrder.Signs id
                ? new Authority.Id(id.generation(), id.made(), id.fingerprint())
                : null;
        return new PageCard(told.address(), told.port(), told.number(), told.securePort(), told.named(), signs);
    }

    MemberOrder.Entrance toOrder(@Nullable String wish, @Nullable String granted) {
        MemberOrder.Signs id = signs == null
                ? null
                : new MemberOrder.Signs(signs.generation(), signs.madeSeconds(), signs.fingerprint());
        return new MemberOrder.Entrance(address, port, number, securePort, named, id, wish, granted);
    }

    /** What is left for a machine in another network, where the same address is somebody else's. */
    PageCard fromAfar() {
        return new PageCard("", 0, 0, 0, named, signs);
    }

    boolean hasSharedName() {
        return securePort == SHARED_PORT;
    }

    boolean hasOwnName() {
        return securePort > 0 && number >= 1 && number <= SwarmNames.NUMBERED;
    }

    Stream<String> origins(boolean secure, SwarmNames names) {
        int served = secure ? securePort : port;
        String byName = hasOwnName() && served > 0 ? Listeners.origin(secure, names.numbered(number), served) : "";
        String byAddress = port > 0 ? Listeners.origin(false, address, port) : "";
        return (secure ? Stream.of(byName, named) : Stream.of(byAddress, byName)).filter(origin -> !origin.isEmpty());
    }
}
