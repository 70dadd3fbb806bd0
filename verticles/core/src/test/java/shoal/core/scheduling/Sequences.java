package shoal.core.scheduling;

import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;

/** Sequences for the tests of the scheduler's parts. */
final class Sequences {
    private Sequences() {}

    static Sequence sequence(String user) {
        return sequence(user, List.of(1), 1, Sampling.GREEDY, false);
    }

    /** Its prompt is the tokens from 0 up to this length. */
    static Sequence sequence(int length) {
        return sequence("", IntStream.range(0, length).boxed().toList(), length, Sampling.GREEDY, false);
    }

    static Sequence sequence(String user, List<Integer> tokens, int promptSize, Sampling sampling, boolean scored) {
        return new Sequence(new SchedulerRequest(
                1, tokens, promptSize, SamplingState.START, 100, Set.of(), sampling, 1, user, scored, true, List.of()));
    }
}
