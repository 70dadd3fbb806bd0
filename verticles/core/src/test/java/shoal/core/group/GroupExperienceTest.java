package shoal.core.group;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.core.group.GroupExperience.FETCHING_NANOS;
import static shoal.core.group.GroupExperience.FIRST_VERDICT_NANOS;
import static shoal.core.group.GroupExperience.LAGGING_REPORTS;
import static shoal.core.group.GroupExperience.LINKING_NANOS;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.group.Assignment;
import shoal.codec.group.GroupFigures;
import shoal.codec.group.GroupMessage.Standing;
import shoal.codec.group.RowShares;
import shoal.codec.group.Serves;

class GroupExperienceTest {
    private static final NodeId LEADER = new NodeId(Hash256.sha256(new byte[] {0}));
    private static final NodeId ONE = new NodeId(Hash256.sha256(new byte[] {1}));
    private static final NodeId TWO = new NodeId(Hash256.sha256(new byte[] {2}));
    private static final Assignment GROUP = new Assignment(
            LEADER.hash(),
            "model.gguf",
            1,
            new LayerRange(0, 1),
            Stream.of(LEADER, ONE, TWO)
                    .map(id -> new Contact(id, List.of(new Endpoint("127.0.0.1", 1))))
                    .toList(),
            new RowShares(List.of(new RowShares.Share(256, 300), new RowShares.Share(256, 300))),
            false);

    private final GroupExperience experience = new GroupExperience();

    private void links(long now, String ownTrouble, NodeId... missing) {
        List<String> unlinked = Stream.of(ONE, TWO)
                .map(id -> List.of(missing).contains(id) ? "no" : "")
                .toList();
        var figures = new GroupFigures(List.of(1024, 0, 0), List.of(0L, 0L, 0L), 0, 0, 11, 0);
        var helper = new Standing(ownTrouble, 0);
        experience.observe(
                Map.of(GROUP, Map.of(LEADER, new Standing("", 0, figures, unlinked), ONE, helper, TWO, helper)), now);
    }

    private void shares(long tokens, long tokensOfTwo, int shareOfTwo) {
        var figures = new GroupFigures(
                List.of(768 - shareOfTwo, 256, shareOfTwo), List.of(tokens, tokens, tokensOfTwo), 1, 1, 11, 150);
        experience.observe(Map.of(GROUP, Map.of(LEADER, new Standing("", tokens, figures, List.of("", "")))), 0);
    }

    @Test
    void helpersThatStayUnlinkedAreLeftOutAndReturnOneByOne() {
        links(0, "", ONE, TWO);
        links(LINKING_NANOS - 1, "", ONE, TWO);
        assertEquals(Set.of(), experience.unlinked(LINKING_NANOS));
        links(LINKING_NANOS, "", ONE, TWO);
        assertEquals(Set.of(Set.of(LEADER, ONE), Set.of(LEADER, TWO)), experience.unlinked(LINKING_NANOS));
        assertEquals(Set.of(Set.of(LEADER, TWO)), experience.unlinked(LINKING_NANOS + FIRST_VERDICT_NANOS));
        experience.retain(Set.of(LEADER, ONE));
        assertEquals(Set.of(), experience.unlinked(LINKING_NANOS + FIRST_VERDICT_NANOS));
    }

    @Test
    void aNewcomerIsBlamedFirstAndLongerEachTime() {
        links(0, "", TWO);
        links(0, "", ONE, TWO);
        links(LINKING_NANOS, "", ONE, TWO);
        assertEquals(Set.of(Set.of(LEADER, TWO)), experience.unlinked(LINKING_NANOS));
        long again = LINKING_NANOS + FIRST_VERDICT_NANOS;
        links(again, "", ONE, TWO);
        assertEquals(1, experience.unlinked(again + 2 * FIRST_VERDICT_NANOS - 1).size());
        assertEquals(0, experience.unlinked(again + 2 * FIRST_VERDICT_NANOS).size());
    }

    /** The reported gain swings by 3 % around its mean, and the second helper has the smaller share. */
    private void gains(int mean, int leadersShare, double helped) {
        for (long tokens = 0; tokens <= 100L * LAGGING_REPORTS; tokens += 100) {
            int percent = mean == 0 ? 0 : mean + (tokens % 200 == 0 ? 3 : -3);
            int quarter = (RowShares.WHOLE - leadersShare) / 4;
            long theirs = (long) (helped * tokens);
            var figures = new GroupFigures(
                    List.of(leadersShare, 3 * quarter, quarter), List.of(tokens, theirs, theirs), 1, 1, 11, percent);
            experience.observe(Map.of(GROUP, Map.of(LEADER, new Standing("", tokens, figures, List.of("", "")))), 0);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "82, 1024, 0.1, 1",
        "98, 512, 1, 2",
        "102, 512, 1, 2",
        "104, 512, 1, 0",
        "82, 1024, 0.9, 0",
        "0, 512, 1, 0"
    })
    void aGroupThatGainsNeitherInAnswersNorInPromptsLosesAHelper(
            int percent, int leadersShare, double helped, int rank) {
        gains(percent, leadersShare, helped);
        assertEquals(
                rank == 0
                        ? Set.of()
                        : Set.of(Set.of(LEADER, GROUP.members().get(rank).id())),
                experience.fruitless(GroupExperience.FRUITLESS_NANOS));
        assertEquals(Set.of(), experience.fruitless(GroupExperience.FRUITLESS_NANOS + FIRST_VERDICT_NANOS));
    }

    @Test
    void aFetchMayTakeLong() {
        links(0, "it still fetches its rows", TWO);
        links(FETCHING_NANOS - 1, "it still fetches its rows", TWO);
        assertEquals(Set.of(), experience.unlinked(FETCHING_NANOS));
        links(FETCHING_NANOS, "it still fetches its rows", TWO);
        assertEquals(1, experience.unlinked(FETCHING_NANOS).size());
    }

    @Test
    void aHelperThatLagsCountsAsSlowerForAWhile() {
        for (int report = 0; report <= LAGGING_REPORTS; report++) {
            assertEquals(1, experience.pace(TWO, 0));
            shares(report, report, 128);
        }
        // It was planned at half of the leader's speed, and shows a fifth.
        assertEquals(0.4, experience.pace(TWO, 0), 1e-9);
        assertEquals(1, experience.pace(ONE, 0));
        assertEquals(1, experience.pace(TWO, FIRST_VERDICT_NANOS));
        assertEquals(Map.of(GROUP.layers(), 11), experience.exchanges());
    }

    @Test
    void onlyAHelperThatSitsOutWhileTokensComeCountsAsUseless() {
        for (int report = 0; report <= LAGGING_REPORTS; report++) {
            shares(0, 0, 0);
        }
        for (int report = 0; report <= LAGGING_REPORTS; report++) {
            shares(report, report, 0);
        }
        assertEquals(1, experience.pace(TWO, 0));
        for (int report = 0; report <= LAGGING_REPORTS; report++) {
            shares(100 + report, 50, 0);
        }
        assertEquals(0, experience.pace(TWO, 0));
    }

    @Test
    void aHelperForPromptsIsNotBlamedForSittingOutAnswers() {
        for (long tokens = 0; tokens <= LAGGING_REPORTS; tokens++) {
            var figures = new GroupFigures(List.of(1024, 0, 0), List.of(tokens, 0L, 0L), 0, 0, 11, 0);
            var leader = new Standing("", tokens, figures, List.of("", ""));
            experience.observe(Map.of(GROUP.serving(Serves.PROMPTS), Map.of(LEADER, leader)), 0);
        }
        assertEquals(1, experience.pace(TWO, 0));
    }
}
