package shoal.core.audit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.Gatherers;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;

class TranscriptTest {
    private static final StageSetup SETUP = new StageSetup(
            Hash256.ZERO,
            Hash256.ZERO,
            new LayerRange(0, 1),
            "order",
            "f16",
            512,
            ActivationType.F32,
            ActivationType.F32);

    /** The stage is a running sum, so each output depends on all earlier inputs. */
    @Test
    void afterAnyRewritesAndForksEveryClaimIsTrue() {
        for (long seed = 0; seed < 200; seed++) {
            var random = new Random(seed);
            var transcript = new Transcript();
            var rows = new ArrayList<Integer>();
            int held = 0;
            for (int step = 0; step < 60; step++) {
                int position = Math.max(0, held - random.nextInt(3));
                if (random.nextInt(20) == 0) {
                    transcript = transcript.fork(position);
                    rows.subList(position, rows.size()).clear();
                }
                int row = random.nextInt(2);
                if (position == rows.size() || rows.get(position) != row) {
                    rows.subList(position, rows.size()).clear();
                    rows.add(row);
                }
                transcript.took(position, HashChain.rows(List.of(row)));
                transcript.gave(position, HashChain.rows(sums(rows).subList(position, position + 1)));
                held = position + 1;
                for (int length = 1; length <= rows.size(); length++) {
                    var expected = new Claim(
                            SETUP,
                            length,
                            HashChain.ofTokens(rows.subList(0, length)),
                            HashChain.ofTokens(sums(rows).subList(0, length)));
                    assertEquals(expected, transcript.claim(SETUP, length), "seed " + seed);
                }
                assertNull(transcript.claim(SETUP, rows.size() + 1), "seed " + seed);
            }
        }
    }

    @Test
    void aChoiceThatDoesNotContinueTheLastOneBeginsAnew() {
        var transcript = new Transcript();
        for (int position = 1; position <= 3; position++) {
            transcript.took(position - 1, HashChain.rows(List.of(position)));
            choose(transcript, position, SamplingState.START);
        }
        assertEquals(
                HashChain.ofTokens(List.of(11, 12, 13)),
                transcript.claim(SETUP, 3).output());
        transcript.took(2, HashChain.rows(List.of(9)));
        assertNull(transcript.claim(SETUP, 3));
        choose(transcript, 3, new SamplingState(5));
        assertEquals(3, transcript.claim(SETUP, 3).choice().first());
        assertEquals(HashChain.ofTokens(List.of(13)), transcript.claim(SETUP, 3).output());
    }

    private static void choose(Transcript transcript, int position, SamplingState before) {
        transcript.chose(
                new SessionToken(1, position, 10 + position, 0, List.of(), SamplingState.START),
                Hash256.ZERO,
                before,
                () -> new Choosing(Sampling.GREEDY, 1, position, before, List.of()));
    }

    private static List<Integer> sums(List<Integer> rows) {
        return rows.stream().gather(Gatherers.scan(() -> 0, Integer::sum)).toList();
    }
}
