package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelProvider;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.verticles.config.JsonText;
import shoal.verticles.store.StoredFile;
import tools.jackson.databind.JsonNode;

/** Nodes in this process compute layers together. GroupsIT kills and freezes real processes. */
@Timeout(240)
class GroupSwarmTest {
    private static final String ALWAYS = "coordinator.groups=always";
    private static final String NO_SPARES = "coordinator.spares=false";
    private static final String NO_WARM_UP = "coordinator.warmUpSeconds=0";

    @TempDir
    Path directory;

    @Test
    @Tag("deep")
    @Tag("tensor-parallel")
    void aHelperFetchesOnlyItsRows() throws Exception {
        Path model = directory.resolve("model.gguf");
        RandomModel.write(Recipe.of("llama-100m"), FileType.Q8_0, true, 1, model, _ -> {});
        try (var swarm = new SmallSwarm(directory, model)) {
            swarm.start(Role.NODE, "leader");
            swarm.start(Role.COORDINATOR, "coordinator", ALWAYS, NO_SPARES, NO_WARM_UP);
            swarm.awaitReady("leader");
            swarm.start(Role.NODE, "helper");
            swarm.log.awaitLine(
                    "computes layers 0-11 together with " + swarm.id("helper").toShortHex());
            swarm.assertAnswers(6, Sampling.GREEDY, () -> {});
            assertEquals(
                    0,
                    swarm.log.rest().stream()
                            .filter(line -> line.contains("alone for now"))
                            .count());
            StoredFile held = swarm.running("helper").store().list().getFirst();
            assertTrue(held.heldBytes() < 0.7 * Files.size(model), held.heldBytes() + " of " + Files.size(model));
        }
    }

    @Test
    @Tag("deep")
    @Tag("opencl-models")
    void anAnswerThatAGpuHelpsWithIsNotExact() throws Exception {
        assumeTrue(
                KernelChoice.deviceProviders().stream()
                        .anyMatch(provider -> provider.name().equals("opencl")
                                && provider.readiness() instanceof KernelProvider.Readiness.Ready),
                "no OpenCL device here; pocl-opencl-icd is one");
        String request = "{\"prompt\": \"Once upon a time\", \"max_tokens\": 8, \"temperature\": 0}";
        try (var swarm = new SmallSwarm(directory)) {
            swarm.start(Role.NODE, "leader");
            swarm.start(Role.COORDINATOR, "coordinator", ALWAYS, NO_SPARES, NO_WARM_UP);
            swarm.awaitReady("leader");
            JsonNode alone = JsonText.parse(swarm.http("/v1/completions", request));
            // With room for all layers, it could get them for one late ping of the leader.
            swarm.start(Role.NODE, "gpu", "compute.device=opencl:0", "compute.memoryBytes=6000000");
            swarm.log.awaitLine("computes layers .* together with .*");
            JsonNode together = JsonText.parse(swarm.http("/v1/completions", request));
            assertEquals("true false", alone.at("/shoal/exact") + " " + together.at("/shoal/exact"));
            assertEquals(alone.at("/choices/0/text"), together.at("/choices/0/text"));
            // A device that the CPU emulates is so slow that its leader lets it sit out after some ten tokens, for ten
            // seconds.
            long until = System.nanoTime() + TimeUnit.MINUTES.toNanos(2);
            JsonNode proof;
            do {
                proof = JsonText.parse(swarm.http("/v1/shoal/proof", "{\"prompt\": \"Lily\", \"tokens\": 8}"));
            } while (proof.at("/helpers/0/tokens_by_helper/0").asInt() == 0 && System.nanoTime() - until < 0);
            assertTrue(proof.at("/helpers/0/tokens_by_helper/0").asInt() > 0, proof::toString);
        }
    }

    @Test
    void twoStagesHelpEachOtherWithSeveralAnswersAtOnce() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            // With room for all layers, a node could get them for one late ping of the other.
            swarm.start(Role.NODE, "first", "compute.memoryBytes=6500000");
            swarm.start(Role.NODE, "second", "compute.memoryBytes=6500000");
            swarm.start(Role.COORDINATOR, "coordinator", ALWAYS, NO_SPARES, NO_WARM_UP, "coordinator.nodes=2");
            swarm.log.awaitLine("computes layers .* together with .*");
            swarm.log.awaitLine("computes layers .* together with .*");
            try (var users = Executors.newCachedThreadPool()) {
                Callable<Void> user = () -> {
                    swarm.assertAnswers(12, Sampling.GREEDY, () -> {});
                    return null;
                };
                for (var answer : users.invokeAll(List.of(user, user))) {
                    answer.get();
                }
            }
        }
    }
}
