package shoal.verticles.coordinator.groups;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import shoal.bridge.kernel.CacheType;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.group.GroupMessage.Report;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.wire.ModelPreset;
import shoal.core.group.GroupPlanner;
import shoal.core.group.GroupQuestion;
import shoal.core.placement.LinkTimes;
import shoal.engine.generate.ContextMemory;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.coordinator.model.ServedModel;

class TensorParallelPlanInputsTest {
    private static final Report CPU = new Report(true, true, true, 2, List.of());
    private static final Contact COORDINATOR = contact(100, "192.0.2.1");
    private static ServedModel model;

    private final List<Result.Capabilities> nodes = new ArrayList<>();
    private final Map<NodeId, Report> reports = new HashMap<>();
    private final Map<NodeId, String> busy = new HashMap<>();
    private final Map<Set<NodeId>, Long> roundTrips = new HashMap<>();

    @BeforeAll
    static void readModel() throws IOException {
        Path file = Path.of(
                System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");
        Hash256 root = Hash256.sha256(new byte[0]);
        model = ServedModel.cut(file, "stories.gguf", root, new InfoHash(root), 1, ModelPreset.NONE);
    }

    private static Contact contact(int number, String host) {
        return new Contact(
                new NodeId(Hash256.sha256(new byte[] {(byte) number})), List.of(new Endpoint(host, 1 + number)));
    }

    private NodeId node(String host, Report report, long mayReach) {
        Contact contact = contact(nodes.size(), host);
        nodes.add(new Result.Capabilities(
                null,
                null,
                contact.id(),
                "node",
                "test",
                List.of(),
                List.of(),
                2,
                1L << 30,
                "scalar",
                0,
                contact,
                List.of(),
                List.of(new Result.Speed(model.kind(), 1_000_000, mayReach)),
                Result.KvCacheOffer.NONE,
                "",
                List.of(),
                null,
                false,
                false,
                Map.of()));
        if (report != null) {
            reports.put(contact.id(), report);
        }
        return contact.id();
    }

    private NodeId node(String host, Report report) {
        return node(host, report, 1_100_000);
    }

    private GroupQuestion question(String... keys) {
        var reader = new ProfileReader();
        Stream.of(keys).forEach(reader::set);
        var layout = new TensorParallelPlanning.Layout(
                model, model.shardRanges(), List.of(nodes.getFirst().node()), 1);
        var lessons = new TensorParallelPlanInputs.Lessons(busy, Map.of(), Map.of(), Map.of(), 8);
        return new TensorParallelPlanInputs(
                        reader.read(),
                        ContextMemory.of(model.layout(), CacheType.F16),
                        COORDINATOR,
                        layout,
                        nodes,
                        reports,
                        lessons)
                .question(new TensorParallelPlanInputs.Ways(LinkTimes.LOCAL, roundTrips, Map.of(), Map.of()));
    }

    private Set<NodeId> members(String... keys) {
        return Set.copyOf(GroupPlanner.plan(question(keys)).crews().getFirst().members());
    }

    @Test
    void alwaysTakesThoseThatMayHelp() {
        NodeId leader = node("127.0.0.1", CPU);
        NodeId plain = node("127.0.0.1", CPU);
        NodeId device = node("127.0.0.1", new Report(false, true, false, 2, List.of()));
        node("127.0.0.1", new Report(true, false, true, 2, List.of()));
        node("127.0.0.1", null);
        busy.put(node("127.0.0.1", CPU), "it holds experts");
        String always = "coordinator.groups=always";
        assertEquals(Set.of(leader), members());
        assertEquals(Set.of(leader, plain, device), members(always));
        assertEquals(Set.of(leader, plain), members(always, "audit.percent=1"));
        assertEquals(
                Set.of(leader, device),
                members(always, "coordinator.privateNodes=" + leader.toHex() + "," + device.toHex()));
        busy.put(leader, "it is pausing or leaving");
        assertEquals(Set.of(leader), members(always));
    }

    @Test
    void aLoopbackNodeIsOnTheCoordinatorsMachine() {
        NodeId owner = node("192.0.2.1", CPU);
        NodeId beside = node("127.0.0.1", CPU);
        NodeId other = node("192.0.2.2", CPU);
        Map<NodeId, GroupQuestion.Node> known = question().nodes();
        assertEquals(known.get(owner).host(), known.get(beside).host());
        assertNotEquals(known.get(owner).host(), known.get(other).host());
    }

    @Test
    void aLeaderIsMeasuredBeforeItGetsHelpers() {
        NodeId cold = node("192.0.2.1", CPU, 16_000_000);
        NodeId warm = node("192.0.2.2", CPU, 4_000_000);
        assertEquals(
                "its speed is still being measured",
                question().nodes().get(cold).cannotLead());
        assertEquals("", question().nodes().get(warm).cannotLead());
    }

    @Test
    void surveyedWaysCountAlsoForTheCoordinatorBesideANode() {
        NodeId own = node("192.0.2.1", CPU);
        NodeId other = node("192.0.2.2", CPU);
        roundTrips.put(Set.of(own, other), 2_000_000L);
        LinkTimes ways = question().network().ways();
        assertEquals(1_000_000, ways.nanos(other, own));
        assertEquals(1_000_000, ways.nanos(COORDINATOR.id(), other));
        assertEquals(LinkTimes.LOCAL_NANOS, ways.nanos(COORDINATOR.id(), own));
    }
}
