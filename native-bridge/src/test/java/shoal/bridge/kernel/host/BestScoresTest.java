package shoal.bridge.kernel.host;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class BestScoresTest {
    @Test
    void selectsWhatASortWouldWithTiesAndNegativeScores() {
        var random = new Random(35);
        for (int round = 0; round < 300; round++) {
            float[] scores = new float[2 + random.nextInt(200)];
            int spread = 1 + random.nextInt(100);
            for (int i = 0; i < scores.length; i++) {
                scores[i] = random.nextInt(-spread, spread) / 3f;
            }
            int wanted = 1 + random.nextInt(scores.length - 1);
            List<Integer> expected = IntStream.range(0, scores.length)
                    .boxed()
                    .sorted(Comparator.comparingDouble(i -> scores[i]))
                    .skip(scores.length - wanted)
                    .sorted()
                    .toList();
            float[] out = new float[3 + wanted];
            BestScores.select(scores, wanted, out, 3);
            assertEquals(
                    expected,
                    IntStream.range(3, out.length).mapToObj(i -> (int) out[i]).toList(),
                    "round " + round);
        }
    }
}
