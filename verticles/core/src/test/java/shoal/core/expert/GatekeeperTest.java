package shoal.core.expert;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.MalformedException;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertUse;

final class GatekeeperTest {
    private static final List<List<String>> WORDS = List.of(
            List.of("kernel", "mutex", "thread", "pointer"),
            List.of("html", "css", "browser", "form"),
            List.of("积", "分", "prime", "proof"));

    private final SplittableRandom random = new SplittableRandom(1);

    private String prompt(int topic) {
        return "Please explain " + WORDS.get(topic).get(random.nextInt(4))
                + WORDS.get(topic).get(random.nextInt(4)).indent(1);
    }

    /** Most tokens pass the topic's four experts of a layer, and some pass any. */
    private RequestUsage request(int topic, int firstExpert) {
        var tokens = new HashMap<ExpertId, Integer>();
        for (int i = 0; i < 200; i++) {
            tokens.merge(
                    new ExpertId(random.nextInt(2), i % 3 == 0 ? random.nextInt(16) : firstExpert + random.nextInt(4)),
                    1,
                    Integer::sum);
        }
        return new RequestUsage(new PromptWords(prompt(topic)).hashes(), ExpertUse.ranked(tokens, 100));
    }

    private GatekeeperTraining trained() {
        return GatekeeperTraining.of(
                IntStream.range(0, 60).mapToObj(i -> request(i % 3, i % 3 * 4)).toList(), 3);
    }

    private static Set<Integer> named(Gatekeeper gatekeeper, String prompt) {
        return gatekeeper.experts(gatekeeper.read(new PromptWords(prompt)), 8).stream()
                .map(ExpertId::expert)
                .collect(Collectors.toSet());
    }

    @Test
    void trainingFindsTheTopicsAndTheirExpertsSurviveTheFile() {
        GatekeeperTraining training = trained();
        assertEquals(1, training.accuracy());
        var gatekeeper = new Gatekeeper(List.of());
        gatekeeper.use(GatekeeperFile.read(GatekeeperFile.write(training.clusters())));
        assertEquals(Set.of(0, 1, 2, 3), named(gatekeeper, "why does my MUTEX"));
        assertEquals(Set.of(4, 5, 6, 7), named(gatekeeper, "Please explain this form"));
        assertEquals(Set.of(8, 9, 10, 11), named(gatekeeper, "求积分"));
        assertEquals(Set.of(), named(gatekeeper, "nothing known"));
    }

    @Test
    void aRulesClusterBeginsWithItsExpertsAndFollowsTheUsage() {
        var gatekeeper =
                new Gatekeeper(List.of(KeywordRule.of("systems", List.of("C++", "race condition"), List.of("1:15"))));
        assertEquals(Set.of(15), named(gatekeeper, "A Race  condition?"));
        assertEquals(Set.of(), named(gatekeeper, "a condition of the race, in C"));
        for (int first : new int[] {0, 8}) {
            for (int i = 0; i < 60; i++) {
                gatekeeper.learn(gatekeeper.read(new PromptWords("in c++")), request(0, first));
            }
            assertEquals(Set.of(15, first, first + 1, first + 2, first + 3), named(gatekeeper, "c++"));
        }
    }

    @Test
    void aTrainedClusterFollowsWhatItsRequestsUse() {
        var gatekeeper = new Gatekeeper(List.of());
        gatekeeper.use(trained().clusters());
        for (int i = 0; i < 100; i++) {
            gatekeeper.learn(List.of(), request(2, 9));
        }
        assertEquals(Set.of(9, 10, 11, 12), named(gatekeeper, "a proof"));
    }

    @Test
    void tooFewRequestsAndEveryCutOffFileAreRefused() {
        assertThrows(IllegalArgumentException.class, () -> GatekeeperTraining.of(List.of(request(0, 0)), 0));
        byte[] file = GatekeeperFile.write(trained().clusters());
        for (int length = 0; length < file.length; length++) {
            byte[] cut = Arrays.copyOf(file, length);
            assertThrows(MalformedException.class, () -> GatekeeperFile.read(cut));
        }
    }
}
