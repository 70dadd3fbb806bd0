package shoal.verticles.api.entrance;

import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.verticles.api.http.Replies;
import shoal.verticles.identity.Authority;
import shoal.verticles.identity.SwarmNames;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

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

    static PageCard of(JsonNode json) {
        JsonNode signs = json.path("signs");
        return new PageCard(
                json.path("address").asString(""),
                json.path("port").asInt(0),
                json.path("number").asInt(0),
                json.path("secure_port").asInt(0),
                json.path("named").asString(""),
                signs.isObject()
                        ? new Authority.Id(
                                signs.path("generation").asInt(0),
                                signs.path("made").asLong(0),
                                signs.path("fingerprint").asString(""))
                        : null);
    }

    ObjectNode toOrder() {
        ObjectNode json = Replies.object()
                .put("order", "entrance")
                .put("address", address)
                .put("port", port)
                .put("number", number)
                .put("secure_port", securePort)
                .put("named", named);
        if (signs != null) {
            json.putObject("signs")
                    .put("generation", signs.generation())
                    .put("made", signs.madeSeconds())
                    .put("fingerprint", signs.fingerprint());
        }
        return json;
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
        if (!secure) {
            return port > 0 ? Stream.of(Listeners.origin(false, address, port)) : Stream.empty();
        }
        return Stream.of(hasOwnName() ? Listeners.origin(true, names.numbered(number), securePort) : "", named)
                .filter(origin -> !origin.isEmpty());
    }
}
