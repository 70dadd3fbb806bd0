package shoal.core.lifecycle;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.core.models.ModelFacts;
import shoal.core.models.ModelList;
import shoal.core.models.SwarmModel;

class RoutingTest {
    private static final Map<String, NodeId> MACHINES = Stream.of("here", "desk", "old")
            .collect(Collectors.toMap(
                    name -> name, name -> new NodeId(Hash256.sha256(name.getBytes(StandardCharsets.UTF_8)))));

    private static final ModelFacts FACTS =
            new ModelFacts("ab", 1, "llama", "F16", 2, 3, 512, "", List.of("completion"));

    /** Reads cards such as {@code desk:a:SERVING}. A star marks a leader that takes no requests. */
    private static ClusterState clusterState(String cards, boolean isPrivate) {
        List<CoordinatorStatus> all = Stream.of(cards.split(" "))
                .filter(card -> !card.isEmpty())
                .map(card -> card.split(":"))
                .map(words -> {
                    CoordinatorState duty = CoordinatorState.valueOf(words[2].replace("*", ""));
                    return new CoordinatorStatus(
                            MACHINES.get(words[0]),
                            words[1],
                            FACTS,
                            duty,
                            duty.takesRequests() || words[2].endsWith("*"),
                            words[0] + " says why");
                })
                .toList();
        List<SwarmModel> models = Stream.of("a", "b")
                .map(file -> new SwarmModel(
                        file,
                        ModelPreset.NONE,
                        null,
                        null,
                        FACTS,
                        Instant.EPOCH,
                        false,
                        ModelList.nameOf(file, ModelPreset.NONE),
                        Overlays.NONE))
                .toList();
        var desk = new Member(1, MACHINES.get("desk"), "desk", Right.COORDINATE, false, false, List.of());
        return new ClusterState(
                MACHINES.get("here"),
                new Inventory(List.of(desk), false, isPrivate, models),
                Map.of(),
                all,
                true,
                List.of());
    }

    private static String route(ClusterState swarm, Routing.Wish wish, int waitedSeconds) {
        return switch (Routing.route(swarm, wish, Duration.ofSeconds(waitedSeconds))) {
            case Routing.Route.Here() -> "here";
            case Routing.Route.There(NodeId there, boolean asJob) ->
                (asJob ? "job to " : "request to ") + (there.equals(MACHINES.get("desk")) ? "desk" : "old");
            case Routing.Route.Wait() -> "wait";
            case Routing.Route.Refuse(String why) -> why;
        };
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        here:a:RECOVERING desk:a:SERVING         | 0  | here
        here:a:STANDING_BY desk:a:SERVING        | 0  | job to desk
        here:a:STANDING_BY                       | 19 | wait
        here:a:STANDING_BY desk:a:TAKING_OVER*   | 0  | wait
        here:a:STANDING_BY desk:a:TAKING_OVER*   | 20 | desk says why
        here:a:STANDING_BY desk:a:NOT_READY*     | 0  | desk says why
        here:b:TAKING_OVER desk:a:NOT_READY*     | 0  | desk says why
        here:b:SERVING                           | 0  | a is not loaded. A request loads it, and so does shoal run.
        """)
    void aRequestGoesWhereItsModelIsServed(String cards, int waitedSeconds, String expected) {
        assertEquals(
                expected,
                route(clusterState(cards, false), new Routing.Wish("a", true, null, Set.of()), waitedSeconds));
    }

    @Test
    void aPrivateSwarmGetsTheWholeRequestAndAFailedCoordinatorNoSecond() {
        ClusterState swarm = clusterState("here:a:STANDING_BY desk:a:SERVING", true);
        var wish = new Routing.Wish("a", true, null, Set.of());
        assertEquals("request to desk", route(swarm, wish, 0));
        assertEquals("wait", route(swarm, wish.without(MACHINES.get("desk")), 0));
        assertEquals("here says why", route(swarm.alone(), wish, 20));
    }

    @Test
    void aRolesModelIsListedAndAMembersRemovedOneIsNot() {
        assertEquals(
                List.of("a", "b", "roles"),
                clusterState("desk:removed:SERVING old:roles:SERVING", false).models().stream()
                        .map(ModelCard::name)
                        .toList());
    }

    @Test
    void aCardTravelsWithItsReport() {
        var runner = new Runner(
                Runner.State.READY,
                null,
                null,
                false,
                ModelServingNodes.NONE,
                null,
                "",
                clusterState("desk:a:SERVING", false).cards().getFirst().withGpuBytes(7));
        var report = new Report(1, 1, 1, 1, List.of(), Map.of(), Map.of("a", runner), Set.of());
        assertEquals(report, Report.of(report.toFrame()));
    }

    @Test
    void messagesHaveTheNamesThatPeopleKnow() {
        var pulled = new SwarmModel(
                "tales-6c804454.gguf",
                ModelPreset.named(List.of("tales")),
                null,
                null,
                FACTS,
                Instant.EPOCH,
                false,
                ModelList.nameOf("tales-6c804454.gguf", ModelPreset.named(List.of("tales"))),
                Overlays.NONE);
        var inventory = new Inventory(clusterState("", false).inventory().members(), true, false, List.of(pulled));
        assertEquals(
                "desk lacks tales.",
                inventory.spell("node " + MACHINES.get("desk").toShortHex() + " lacks tales-6c804454.gguf."));
    }
}
