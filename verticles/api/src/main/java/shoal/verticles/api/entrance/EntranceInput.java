package shoal.verticles.api.entrance;

import java.util.List;
import java.util.Map;
import shoal.verticles.identity.SwarmCertificates;

/** What can happen to an {@link EntrancePlanner}. */
sealed interface EntranceInput {
    /** The people, the roster, a certificate or another machine's card have changed. */
    record Changed() implements EntranceInput {}

    /** Asks for a turn that begins after this input. Each is answered by one {@link EntranceEffect.Settled}, in order. */
    record Settle(boolean makesAuthority) implements EntranceInput {}

    /** Ends the running turn, and takes no further one. It is answered as a {@link Settle}. */
    record Stop() implements EntranceInput {}

    record Tick() implements EntranceInput {}

    record Located(LanAddress address) implements EntranceInput {}

    /** @param ports of the places that are open @param troubles of the others */
    record Listening(Map<Listeners.Place, Integer> ports, List<String> troubles) implements EntranceInput {}

    /** Other machines have answered or failed, maybe long after the turn has gone on without them. */
    record Heard(long ticket) implements EntranceInput {}

    record Certified(SwarmCertificates.Held held) implements EntranceInput {}

    record Answering() implements EntranceInput {}

    /** Comes in place of {@link Located}, {@link Certified} or {@link Answering}. */
    record Failed(String why) implements EntranceInput {}
}
