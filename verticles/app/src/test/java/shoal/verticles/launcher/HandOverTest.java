package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;

/** The shipped coordinator, which waits for one node, while further ones join. GrowingSwarmTest has the cases that need known speeds. */
@Timeout(240)
@Tag("deep")
@Tag("serving")
class HandOverTest {
    @TempDir
    Path directory;

    @Test
    void aFarNewcomerStandsByAndTakesOverWhenTheFirstMachineDies() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            swarm.start(Role.NODE, "first");
            swarm.start(Role.COORDINATOR, "coordinator");
            swarm.awaitReady("first");
            swarm.node("far", 25);
            swarm.log.awaitLine(swarm.id("far").toShortHex() + " stands by for layers 0-7");
            swarm.assertAnswers(30, Sampling.GREEDY, () -> {});
            assertTrue(swarm.received.get("far").stream()
                    .noneMatch(
                            frame -> frame instanceof BatchFrame.Activation || frame instanceof BatchFrame.TokenBatch));
            swarm.end("first");
            swarm.awaitReady("far");
            swarm.assertAnswers(10, Sampling.GREEDY, () -> {});
        }
    }

    /** So hot a sampling takes another token at the least change of the logits. */
    @Test
    void theDefaultCacheGivesTheTokensOfOneProcessThroughALoss() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            swarm.start(Role.NODE, "first");
            swarm.start(Role.COORDINATOR, "coordinator");
            swarm.awaitReady("first");
            swarm.node("far", 25);
            swarm.log.awaitLine(swarm.id("far").toShortHex() + " stands by for layers 0-7");
            swarm.assertAnswers(240, new Sampling(2f, 0, 1, 0, 42), () -> swarm.end("first"));
            assertTrue(swarm.received.get("far").stream().anyMatch(frame -> frame instanceof BatchFrame.TokenBatch));
        }
    }

    /** The last cut is another one than the first, so the small node must make room for it. */
    @Test
    void smallMachinesHoldTheModelTogetherAlsoAfterALoss() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            swarm.start(Role.NODE, "first", SmallSwarm.FIVE_LAYERS);
            swarm.start(Role.COORDINATOR, "coordinator");
            swarm.log.awaitLine("not ready: .*compute.memoryBytes.*|not ready: .* too little memory.*");
            swarm.start(Role.NODE, "second", SmallSwarm.FIVE_LAYERS);
            swarm.log.awaitLine("ready: .*@.*@.*");
            swarm.assertAnswers(20, Sampling.GREEDY, () -> {});
            swarm.start(Role.NODE, "third", SmallSwarm.BOTH_ENDS);
            swarm.log.awaitLine(swarm.id("third").toShortHex() + " stands by for layers .*");
            swarm.start(Role.NODE, "fourth", SmallSwarm.BOTH_ENDS);
            swarm.end("second");
            swarm.log.awaitLine("ready: .*@.*@.*@.*");
            swarm.assertAnswers(20, Sampling.GREEDY, () -> {});
        }
    }
}
