package shoal.engine.sampling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.TopLogits;
import shoal.codec.text.WordTokenizer;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;

/** The logits that a device picks give the very token that all of them give, and the whole row is seldom needed. */
@Tag("kernels")
class TopLogitsTest {
    private static final long SEED = Long.getLong("shoal.seed", 4_711);
    private static final int VOCABULARY = 1_000;

    private final Random random = new Random(SEED);
    private int wholeRows;

    /** Rows are flat or peaked, and many logits are equal. */
    @Test
    void pickedLogitsGiveTheTokenOfAll() {
        var words = WordTokenizer.of(
                IntStream.range(0, VOCABULARY).mapToObj(id -> id % 3 + "w" + id).toArray(String[]::new));
        int rounds = 0;
        while (rounds < 3_000) {
            Sampling sampling = anySampling();
            Sampler sampler = Sampler.of(sampling, words);
            if (sampler.deciding() > 0) {
                rounds++;
                float[] logits = row(1 + 3 * random.nextDouble(), random.nextBoolean() ? 4 : 1e6);
                compare(sampler, logits, sampling + " (seed " + SEED + ", round " + rounds + ")");
            }
        }
        assertTrue(wholeRows > rounds / 50 && wholeRows < rounds / 3, wholeRows + " rows were needed");
    }

    @ParameterizedTest
    @CsvSource({
        "0, 0, 1, 0, 1, 0",
        "0, 0, 1, 0, 1.1, 0",
        "0.8, 40, 0.95, 0.05, 1, 0",
        "0.8, 40, 0.95, 0.05, 1.1, 0",
        "1, 0, 0.95, 0, 1, 4",
        "0.7, 0, 1, 0.05, 1.1, 0",
        "1, 0, 1, 0, 1, 10",
        "0.7, 0, 1, 0, 1.1, 10"
    })
    void theUsualSamplersSeldomNeedTheRow(float temperature, int topK, float topP, float minP, float repeat, int most) {
        for (int round = 0; round < 200; round++) {
            Sampling sampling = new Sampling(temperature, topK, topP, minP, random.nextLong())
                    .withPenalties(new Sampling.Penalties(64, repeat, 0, 0));
            compare(Sampler.of(sampling), row(4, 1e6), sampling + " (seed " + SEED + ")");
        }
        assertTrue(wholeRows <= most, wholeRows + " rows were needed");
    }

    private Sampling anySampling() {
        return new Sampling(
                List.of(0f, 1f, 2 * random.nextFloat()).get(random.nextInt(3)),
                random.nextBoolean() ? 0 : 1 + random.nextInt(60),
                random.nextBoolean() ? 1 : 1 - random.nextFloat() / 4,
                random.nextBoolean() ? 0 : random.nextFloat() / 20,
                random.nextInt(5) == 0 ? random.nextFloat() : 1,
                random.nextBoolean()
                        ? Sampling.Penalties.NONE
                        : new Sampling.Penalties(
                                random.nextInt(-1, 40), 1 + random.nextFloat(), random.nextFloat(), random.nextInt(3)),
                random.nextInt(20) == 0 ? new Sampling.Dry(2, 1.75f, 1, -1, List.of()) : Sampling.Dry.NONE,
                random.nextInt(5) == 0 ? new Sampling.Xtc(0.5f, 0.05f) : Sampling.Xtc.NONE,
                null,
                random.nextInt(4) == 0 ? List.of(new Sampling.Bias(random.nextInt(VOCABULARY), -5)) : List.of(),
                random.nextInt(10) == 0 ? "root ::= [01] .*" : "",
                null,
                0,
                random.nextLong());
    }

    /** @param steps of a logit in one unit */
    private float[] row(double spread, double steps) {
        float[] logits = new float[VOCABULARY];
        for (int id = 0; id < logits.length; id++) {
            logits[id] = (float) (Math.round(steps * spread * random.nextGaussian()) / steps);
        }
        return logits;
    }

    private void compare(Sampler sampler, float[] logits, String what) {
        // A device picks any of equal logits.
        int[] ids = IntStream.range(0, logits.length)
                .boxed()
                .sorted(Comparator.comparingDouble((Integer id) -> -logits[id]).thenComparingInt(id -> -id))
                .mapToInt(Integer::intValue)
                .toArray();
        var history = new TokenHistory(IntStream.range(0, 60)
                .map(i -> ids[random.nextInt(i % 2 == 0 ? 12 : VOCABULARY)])
                .toArray());
        var top =
                new TopLogits(sum(logits, ids[0], sampler), new float[sampler.deciding()], new int[sampler.deciding()]);
        for (int i = 0; i < sampler.deciding(); i++) {
            top.ids()[i] = ids[i];
            top.logits()[i] = logits[ids[i]];
        }
        SampledToken picked = sampler.sample(
                top,
                () -> {
                    wholeRows++;
                    return logits;
                },
                history.size(),
                history,
                SamplingState.START);
        assertEquals(sampler.sample(logits, history, SamplingState.START), picked, what);
    }

    private float sum(float[] logits, int best, Sampler sampler) {
        double sum = IntStream.range(0, logits.length)
                .mapToDouble(id -> Math.exp((double) logits[id] - logits[best]))
                .sum();
        return sampler.deciding() < TopLogits.MOST ? Float.NaN : (float) (sum * random.nextDouble(1 - 1e-5, 1 + 1e-5));
    }

    @Test
    void whatMayRaiseAnyTokenOrWeighsThemNeedsTheRow() {
        Sampling usual = new Sampling(1, 40, 1, 0, 7);
        assertEquals(41, Sampler.of(usual).deciding());
        for (Sampling looking : List.of(
                usual.withPenalties(new Sampling.Penalties(64, 0.9f, 0, 0)),
                usual.withPenalties(new Sampling.Penalties(64, 1, 0, -1)),
                usual.withMirostat(Sampling.Mirostat.DEFAULT),
                usual.withLogitBias(List.of(new Sampling.Bias(3, 1))),
                usual.withLogprobs(2),
                new Sampling(1, 0, 1, 0, 7).withTypicalP(0.5f))) {
            assertEquals(0, Sampler.of(looking).deciding(), looking.toString());
        }
    }
}
