package shoal.core.kept;

import java.util.OptionalLong;
import java.util.Set;
import shoal.codec.base.NodeId;

/**
 * The context of a kept answer's request, which travels with its copies.
 *
 * @param device the id of the key that has asked; empty for a client that is no person
 * @param audience the machines that could see text at that time; empty in a swarm without a roster, where all coordinators may
 */
public record AnswerRequestContext(OptionalLong device, Set<NodeId> audience) {
    public static final AnswerRequestContext ANY = new AnswerRequestContext(OptionalLong.empty(), Set.of());

    /** An estimate, with the objects around an id. */
    private static final int MACHINE_BYTES = 80;

    public AnswerRequestContext {
        audience = Set.copyOf(audience);
    }

    public boolean admits(NodeId machine) {
        return audience.isEmpty() || audience.contains(machine);
    }

    long sizeBytes() {
        return (long) MACHINE_BYTES * audience.size();
    }
}
