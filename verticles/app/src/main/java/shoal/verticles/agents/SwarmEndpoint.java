package shoal.verticles.agents;

import java.net.URI;
import java.util.List;
import java.util.stream.Stream;

/**
 * What an agent is told of the swarm.
 *
 * @param server its path does not count
 */
public record SwarmEndpoint(URI server, String key, String model, int context) {
    String address() {
        return server.getScheme() + "://" + server.getRawAuthority();
    }

    String v1() {
        return address() + "/v1";
    }

    /** The host as NO_PROXY lists it. Programs disagree about the brackets of an IPv6 address, so it comes in both forms. */
    List<String> hosts() {
        return Stream.of(server.getHost(), server.getHost().replaceAll("[\\[\\]]", ""))
                .distinct()
                .toList();
    }

    /** Agents keep so much of the context free, and their defaults would be all of a short one. */
    int answerTokens() {
        return Math.min(16_384, context / 8);
    }
}
