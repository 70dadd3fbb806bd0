package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameType;
import shoal.codec.wire.KvCacheFrame;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.Slice;
import shoal.core.prefix.KvMessage;

/** Records every frame that strangers get while they compute the middle layers, stand by, and take over in the middle of an answer. */
@Timeout(240)
class PrivateSwarmTest {
    /** The links are slow enough for drafts. */
    private static final int DELAY_MILLIS = 8;

    private static final Set<FrameType> WITHOUT_TOKENS = Set.of(
            FrameType.ACTIVATION,
            FrameType.REPLAY,
            FrameType.RELEASE,
            FrameType.COPY_TO,
            FrameType.KEY_VALUES,
            FrameType.PREFIX);

    @TempDir
    Path directory;

    @Test
    void oneOwnNodeHasBothEnds() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            startCoordinator(swarm, "own");
            swarm.node("stranger", DELAY_MILLIS);
            swarm.log.awaitLine("not ready: no node of coordinator.privateNodes is here.*");
            swarm.node("own", DELAY_MILLIS, SmallSwarm.BOTH_ENDS);
            swarm.awaitReady("own", "stranger", "own");
            answerThroughAFailover(swarm);
        }
    }

    @Test
    @Tag("deep")
    @Tag("audits")
    void twoOwnNodesHaveOneEndEach() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            startCoordinator(swarm, "one", "other");
            swarm.node("stranger", DELAY_MILLIS);
            swarm.node("one", DELAY_MILLIS, SmallSwarm.ONE_END);
            swarm.log.awaitLine("not ready: the layers that see token ids or choose tokens must stay.*");
            swarm.node("other", DELAY_MILLIS, SmallSwarm.ONE_END);
            swarm.log.awaitLine("ready: .*, 1-6@" + swarm.id("stranger").toShortHex() + ".*");
            answerThroughAFailover(swarm);
            assertTrue(Stream.of("one", "other")
                    .flatMap(name -> swarm.received.get(name).stream())
                    .anyMatch(BatchFrame.Barrier.class::isInstance));

            swarm.start(Role.COORDINATOR, "foreign", "coordinator.standby=true");
            swarm.log.awaitLine("coordinator .* is not in coordinator.privateNodes.*");
            swarm.assertAnswers(8, Sampling.GREEDY, () -> {});
            List<String> lines = swarm.log.rest();
            assertTrue(
                    lines.stream().noneMatch(line -> line.matches("works under term.*|coordinator .* stands by")),
                    lines::toString);
        }
    }

    private static void startCoordinator(SmallSwarm swarm, String... own) throws Exception {
        var ids = new ArrayList<String>();
        for (String name : own) {
            ids.add('"' + swarm.id(name).toHex() + '"');
        }
        swarm.start(
                Role.COORDINATOR,
                "coordinator",
                "coordinator.privateNodes=" + ids,
                "coordinator.draft=" + SmallSwarm.MODEL);
    }

    private static void answerThroughAFailover(SmallSwarm swarm) throws Exception {
        swarm.node("spare", DELAY_MILLIS);
        swarm.log.awaitLine(swarm.id("spare").toShortHex() + " stands by for layers 1-6");
        Sampling warm = new Sampling(0.8f, 40, 1, 0, 42);
        swarm.assertAnswers(24, warm.withGrammar("root ::= [a-z ,.]+"), () -> {});
        // The draft model does without mirostat, so many of its guesses are wrong, and the sampler's state must go
        // back.
        swarm.assertAnswers(40, warm.withMirostat(new Sampling.Mirostat(2, 0.5f)), () -> {});
        swarm.assertAnswers(
                200, warm.withPenalties(new Sampling.Penalties(64, 1.3f, 0, 0)), () -> swarm.end("stranger"));
        // Drafts run ahead only where the measured times say that it pays.
        do {
            swarm.assertAnswers(48, Sampling.GREEDY, () -> {});
        } while (Stream.of("stranger", "spare")
                .flatMap(name -> swarm.received.get(name).stream())
                .noneMatch(frame -> frame instanceof BatchFrame.Activation rows
                        && rows.head().slices().getFirst().unverified() > 0));

        List<Frame> seen = Stream.of("stranger", "spare")
                .flatMap(name -> swarm.received.get(name).stream())
                .toList();
        var slices = new ArrayList<Slice>();
        for (Frame frame : seen) {
            assertTrue(WITHOUT_TOKENS.contains(frame.type()), () -> "a stranger got " + frame.type());
            switch (frame) {
                case BatchFrame.Activation rows -> {
                    assertEquals(256, rows.hiddenSize());
                    slices.addAll(rows.head().slices());
                }
                case BatchFrame.Replay(BatchHead head) -> slices.addAll(head.slices());
                case KvCacheFrame.Prefix _ -> assertInstanceOf(KvMessage.BeginBackup.class, KvMessage.of(frame));
                case KvCacheFrame.KeyValues pages -> assertEquals(new LayerRange(1, 6), pages.layers());
                default -> {}
            }
        }
        assertEquals(
                Set.of(Slice.HIDDEN),
                slices.stream().flatMap(slice -> slice.drafted().stream()).collect(Collectors.toSet()));

        assertTrue(
                swarm.received.get("spare").stream().anyMatch(BatchFrame.Activation.class::isInstance),
                "the spare never computed");
    }
}
