package shoal.verticles.launcher;

import java.util.Set;
import shoal.codec.wire.Role;

/** What a {@link Machine} can have beyond its key, its store and QUIC. A role is a machine with few of these. */
public enum Part {
    /** Relays, takes pushed files, and is the first address that others know. */
    RENDEZVOUS,
    /** Hands out the files of its store. */
    SEEDER,
    /** Fetches the files that a model needs. */
    FETCHER,
    /** Computes layers. */
    COMPUTE,
    /** Coordinates the one model of its profile. */
    COORDINATOR,
    /** Knows which machines are on, and which models are loaded. */
    SWARM_STATE,
    /** Serves the HTTP APIs and the page. */
    API,
    /** Keeps someone's computer awake for an answer, and gives way to that user's other programs. */
    COURTESY;

    static Set<Part> of(Role role) {
        return switch (role) {
            case RENDEZVOUS -> Set.of(RENDEZVOUS, SEEDER);
            case NODE -> Set.of(SEEDER, FETCHER, COMPUTE);
            case COORDINATOR -> Set.of(FETCHER, COORDINATOR, SWARM_STATE, API);
            case CLIENT -> Set.of();
        };
    }
}
