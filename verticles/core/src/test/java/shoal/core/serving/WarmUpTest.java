package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import shoal.testkit.cluster.Cluster;

class WarmUpTest {

    @Test
    void aSwarmServesBeforeItWarmsUp() {
        List<String> story = LongStream.range(1, 100)
                .mapToObj(seed -> Cluster.run(seed).story())
                .filter(lines -> lines.stream().anyMatch(line -> line.contains("warming up")))
                .findFirst()
                .orElseThrow();
        assertTrue(seconds(story, "serves with") - seconds(story, "warming up") < 0, story::toString);
    }

    private static double seconds(List<String> story, String event) {
        return Double.parseDouble(story.stream()
                .filter(line -> line.contains(event))
                .findFirst()
                .orElseThrow()
                .replaceFirst(" s .*", ""));
    }
}
