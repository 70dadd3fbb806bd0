package shoal.verticles.bus;

import java.util.Set;

/**
 * Whether a machine's HTTP server takes requests for a model.
 *
 * @param withSuccessor the files of the models that another machine can coordinate
 */
public record RequestIntakeMode(Phase phase, Set<String> withSuccessor) {
    public static final RequestIntakeMode OPEN = new RequestIntakeMode(Phase.OPEN, Set.of());

    public enum Phase {
        OPEN,
        /** New requests are refused, and open ones go on. */
        DRAINING,
        /** Open requests end with an error too, unless another machine will go on with them. */
        CLOSED
    }
}
