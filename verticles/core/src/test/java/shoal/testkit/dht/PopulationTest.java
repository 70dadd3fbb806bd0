package shoal.testkit.dht;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.SeedSource;

@Tag("network-seeds")
class PopulationTest {
    private static final int NODES = 1000;

    /** One network serves all aims, since growing it is half the cost. So its churn comes on top of the liars. */
    @ParameterizedTest
    @Tag("deep")
    @SeedSource(value = 3, failed = -2142753320657567182L)
    void aThousandNodesFindTheirRecordsAmongLiarsAndUnderChurn(long seed) {
        var population = new Population(seed, NODES, List.of(Liars.Lie.EACH_OTHER));
        long joining = population.messagesSent();
        assertTrue(joining < 400 * NODES, joining + " messages to join, " + population);

        Survey calm = population.survey(300, Duration.ofSeconds(10), 0);
        double hops = calm.median(Survey.Sample::hops);
        assertTrue(hops >= 2 && hops <= Math.log(NODES) / Math.log(2) / 2 + 2, hops + " hops, " + population);
        assertTrue(calm.foundShare() >= 0.99, calm.foundShare() + " found among liars, " + population);

        Survey churn = population.survey(300, Duration.ofMinutes(10), 0.2);
        assertTrue(churn.foundShare() >= 0.99, churn.foundShare() + " found under churn, " + population);
    }
}
