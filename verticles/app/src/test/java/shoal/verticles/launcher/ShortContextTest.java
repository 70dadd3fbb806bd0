package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.wire.Role;

@Timeout(120)
class ShortContextTest {
    /** The bundled model has 5,587,968 bytes of weights, 2,432 of int8 KV cache for a token, and a context of 512. */
    @Test
    void aModelThatFitsOnlyWithAShorterContextAnswersAndSaysSo(@TempDir Path directory) throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            swarm.start(Role.NODE, "a", "compute.memoryBytes=" + (5_587_968 + 320 * 2_432));
            swarm.start(Role.COORDINATOR, "coordinator", "coordinator.nodes=1");
            swarm.awaitReady("a");
            String answer = swarm.http("/v1/completions", "{\"max_tokens\": 4, \"prompt\": \"Once\"}");
            assertTrue(answer.contains("short_context") && answer.contains("only 320 tokens"), answer);
        }
    }
}
