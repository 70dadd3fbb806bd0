package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.List;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SessionToken;

/** What becomes of requests when the coordinator's own code throws. */
@Timeout(180)
class OwnFaultsTest {
    @Test
    void aTokenThatTheDecoderThrowsAtEndsItsAnswerAlone(@TempDir Path directory) throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            swarm.start(Role.NODE, "node");
            swarm.start(Role.COORDINATOR, "coordinator", "coordinator.warmUpSeconds=0");
            swarm.awaitReady("node");
            swarm.onSend =
                    frame -> frame instanceof BatchFrame.TokensSampled result ? beyondTheVocabulary(result) : frame;
            String broken = swarm.http("/v1/completions", "{\"prompt\":\"Once\",\"max_tokens\":4}");
            assertTrue(broken.contains("the coordinator failed with"), broken);

            swarm.onSend = UnaryOperator.identity();
            swarm.assertAnswers(12, Sampling.GREEDY, () -> {});
        }
    }

    private static Frame beyondTheVocabulary(BatchFrame.TokensSampled result) {
        return new BatchFrame.TokensSampled(
                result.pipeline(),
                result.epoch(),
                result.microBatch(),
                result.busyMicros(),
                result.tokens().stream()
                        .map(each ->
                                new SessionToken(each.session(), each.position(), 1 << 20, 0, List.of(), each.state()))
                        .toList(),
                List.of());
    }
}
