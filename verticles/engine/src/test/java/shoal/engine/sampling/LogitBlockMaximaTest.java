package shoal.engine.sampling;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class LogitBlockMaximaTest {
    @Test
    void blocksFindWhatOnePassFinds() {
        var random = new Random(Long.getLong("shoal.seed", 1));
        for (int size : new int[] {1, 255, 257, 4097, 70_001}) {
            float[] logits = new float[size];
            double sum = 0;
            for (int id = 0; id < size; id++) {
                logits[id] = id % 7 == 3 ? Float.NEGATIVE_INFINITY : Math.round(random.nextGaussian() * 20) / 4f;
            }
            var blocks = new LogitBlockMaxima(
                    logits, (count, task) -> IntStream.range(0, count).forEach(i -> task.accept(count - 1 - i)));
            var all = new TokenCandidates(logits);
            for (float logit : logits) {
                sum += Exponential.of((double) logit - all.logit(0));
            }
            assertEquals(all.id(0), blocks.best());
            assertEquals(StrictMath.log(sum), blocks.logSum(all.logit(0)));
            for (int wanted : new int[] {1, 2, 40, 256, 300}) {
                TokenCandidates few = blocks.likeliest(wanted);
                for (int place = 0; place < Math.min(wanted, all.count()); place++) {
                    assertEquals(all.id(place), few.id(place));
                }
            }
        }
    }
}
