package shoal.core.lifecycle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.serving.PlainSurroundings.id;

import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.command.CommandException;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.core.models.ModelFacts;
import shoal.core.models.ModelList;
import shoal.core.models.SwarmModel;
import shoal.core.serving.Brief;

/** What lists, the status and a model's name come to. This machine is node 0. */
class ClusterStateTest {
    private final List<SwarmModel> models = new ArrayList<>();
    private final List<CoordinatorStatus> cards = new ArrayList<>();
    private final List<ModelState> loads = new ArrayList<>();
    private List<Member> members = IntStream.range(0, 3)
            .mapToObj(node -> new Member(node + 1, id(node), "m" + node, Right.COORDINATE, false, false, List.of()))
            .toList();
    private boolean isOwner;
    private boolean hasSteward = true;

    private static ModelFacts facts(int context, String template, String... capabilities) {
        return new ModelFacts("ab", 1, "llama", "F16", 2, 3, context, template, List.of(capabilities));
    }

    private void pull(String name, boolean kept) {
        models.add(new SwarmModel(
                name,
                ModelPreset.NONE,
                null,
                null,
                facts(512, "listed", name.equals("embed") ? "embedding" : "completion"),
                Instant.ofEpochSecond(models.size()),
                kept,
                ModelList.nameOf(name, ModelPreset.NONE),
                Overlays.NONE));
    }

    private void run(int node, String file, CoordinatorState duty, ModelFacts facts) {
        cards.add(new CoordinatorStatus(id(node), file, facts, duty, duty != CoordinatorState.STANDING_BY, ""));
    }

    private void load(String file, ModelState.Phase phase, String reason) {
        loads.add(new ModelState(file, phase, reason, null, 0, List.of(), List.of()));
    }

    private ClusterState clusterState() {
        return new ClusterState(
                id(0), new Inventory(members, isOwner, false, models), Map.of(), cards, hasSteward, loads);
    }

    private String find(String name) {
        try {
            return Routing.find(clusterState(), name, "gpt-4"::equals).file();
        } catch (CommandException refusal) {
            return refusal.code() + ": " + refusal.getMessage();
        }
    }

    @Test
    void aNameThatMeansNoModelIsToldWhatThereIs() {
        assertEquals("NOT_READY: the swarm has no model yet. Add one: shoal pull MODEL", find(""));
        assertEquals(
                "NOT_FOUND: the model 'x' is not served here; the swarm has none yet. shoal pull adds a model",
                find("x"));
        pull("qwen3:8b", false);
        assertEquals(
                "NOT_FOUND: the model 'x' is not served here; served is 'qwen3:8b'. shoal pull adds a model",
                find("x"));
        pull("qwen3:4b", false);
        assertEquals("qwen3:8b", find("qwen3:8b"));
        assertEquals(
                "NOT_FOUND: the model 'qwen3' is not served here; served are 'qwen3:8b', 'qwen3:4b'. shoal pull adds a model",
                find("qwen3"));
    }

    @Test
    void theDefaultModelIsAKeptOneOrTheLastThatWroteTextOrWasPulled() {
        Stream.of("old", "new", "embed").forEach(name -> pull(name, false));
        assertEquals("new", find("default"));
        load("old", ModelState.Phase.LOADED, "");
        assertEquals("old", find("gpt-4"));
        Stream.of("z", "y").forEach(name -> pull(name, true));
        assertEquals("y", find(""));
        isOwner = true;
        assertEquals("z", find(""));
    }

    @Test
    void aRoleKnowsOnlyTheModelsThatItsCoordinatorsHaveFound() {
        members = List.of();
        run(1, "a", CoordinatorState.SERVING, facts(1, "", "completion"));
        run(0, "b", CoordinatorState.SERVING, facts(1, "", "completion"));
        assertEquals("b", find(""));
        assertEquals("NOT_FOUND: the model 'x' is not served here; served are 'a', 'b'", find("x"));
        run(2, "", CoordinatorState.NOT_READY, null);
        assertEquals(
                "NOT_READY: the model 'x' is not known yet, and a coordinator is still looking for its model; ask again",
                find("x"));
        assertEquals(List.of(id(1), id(2)), clusterState().coordinatorsOf("a"));
        assertEquals(
                List.of("a", "b"),
                clusterState().running().stream().map(ModelCard::file).toList());
        assertEquals("a", clusterState().overview("a").file());
    }

    @Test
    void theCoordinatorThatTakesRequestsSpeaksForAModelAndItsContext() {
        pull("a", false);
        run(0, "a", CoordinatorState.STANDING_BY, facts(512, ""));
        assertFalse(clusterState().model("a").accepting());
        assertEquals(
                "Overview(a, false, the swarm is not ready; shoal status says why., null)",
                Brief.of(clusterState().overview("a")));
        run(1, "a", CoordinatorState.SERVING, facts(100, ""));
        assertEquals(
                new ModelCard("a", true, true, facts(100, "listed"), ModelPreset.NONE),
                clusterState().model("a"));
        assertEquals(cards.subList(1, 2), clusterState().speakers());
        assertEquals(cards.subList(1, 2), clusterState().others().cards());
        assertEquals(
                new ClusterState.Overview("a", true, "", id(1)), clusterState().health());
    }

    @Test
    void aSwarmIsHealthyWhileItCanLoadAndNoKeptModelIsMissing() {
        pull("kept", true);
        pull("guest", false);
        assertEquals(
                "no model is loaded. A request loads it, and so does shoal run.",
                clusterState().overview("").trouble());
        load("guest", ModelState.Phase.LOADING, "guest is loading");
        assertTrue(clusterState().health().ready());
        load("kept", ModelState.Phase.WAITING, "kept waits");
        assertFalse(clusterState().health().ready());
        assertEquals("kept waits.", clusterState().overview("kept").trouble());
        loads.clear();
        hasSteward = false;
        assertEquals(
                "no coordinator of the swarm answers. Switch on the owner's machine, or another that can take over.",
                clusterState().health().trouble());
    }

    @ParameterizedTest
    @CsvSource({
        "'', tools, true, 1",
        "{{ tools }}, tools, true, 1",
        "{{ messages }}, tools, true, 0",
        "{{ messages }}, vision, true, 1",
        "'', embedding, false, 1"
    })
    void onlyAModelWhoseTemplateKnowsToolsIsShownWithThem(
            String template, String capability, boolean chats, int shown) {
        run(0, "a", CoordinatorState.SERVING, facts(1, template, capability));
        ModelCard card = clusterState().model("a");
        assertEquals(chats, card.chats());
        assertEquals(shown, card.trainedFor().size());
        assertEquals(capability.equals("vision"), card.sees());
        assertTrue(!card.isStarting() && clusterState().model("unread").isStarting());
    }

    /** The allocated bytes stand for the work, since they do not depend on the clock. */
    @Test
    void aListingOfTenTimesTheNamesCostsAboutTenTimesAsMuch() {
        var threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
        var bytes = new ArrayList<Long>();
        load("name0", ModelState.Phase.LOADED, "");
        for (int names : List.of(50, 500)) {
            IntStream.range(models.size(), names).forEach(number -> pull("name" + number, false));
            ClusterState swarm = clusterState();
            assertEquals(names, swarm.models().size()); // The first call loads classes.
            long before = threads.getCurrentThreadAllocatedBytes();
            assertEquals(names, swarm.models().size());
            bytes.add(threads.getCurrentThreadAllocatedBytes() - before);
        }
        assertTrue(bytes.getLast() < 15 * bytes.getFirst(), bytes::toString);
    }
}
