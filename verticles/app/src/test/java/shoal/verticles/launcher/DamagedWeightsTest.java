package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.launcher.Interception.intercept;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.Kernels;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.engine.model.ModelFile;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.store.PieceVerifier;
import shoal.verticles.store.Rot;
import shoal.verticles.store.StoredFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A node's file rots, while it computes and while it is off. */
@Timeout(300)
class DamagedWeightsTest {
    private static final String REQUEST =
            "{\"temperature\": 0, \"max_tokens\": 100, \"logit_bias\": {\"1\": -100, \"2\": -100}, \"prompt\": "
                    + new Random(1).ints(300, 3, 200).boxed().toList() + "}";

    private static final int Q8_BLOCK_BYTES = 34;

    @TempDir
    Path directory;

    /** Runs on the thread that computes, so the answer waits for it while the node's heart goes on beating. */
    private volatile Runnable afterBatch = () -> {};

    @Test
    void anAnswerThatMayBeWrongEndsWithAnErrorAndTheNextIsRight() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            swarm.aroundKernels("a", this::watched);
            swarm.start(Role.NODE, "a", "prefix.minTokens=64");
            swarm.start(Role.COORDINATOR, "coordinator", "coordinator.nodes=1", "prefix.minTokens=64");
            swarm.awaitReady("a");
            JsonNode right = complete(swarm).get("choices");
            swarm.log.awaitLine("layers .*: a prefix of \\d+ tokens is kept on the disk");
            List<Path> prefixes = keptPrefixes();
            assertEquals(1, prefixes.size());

            var batches = new AtomicInteger();
            var noticed = new CompletableFuture<Void>();
            swarm.bus("a").listen(BusAddresses.FILE_DAMAGED, _ -> noticed.complete(null));
            afterBatch = () -> {
                if (batches.incrementAndGet() == 3) {
                    rot(stored(swarm));
                    checkAgain(swarm.running("a").store().integrity());
                    noticed.join();
                }
            };
            JsonNode broken = complete(swarm);
            assertTrue(
                    broken.at("/error/message").asString("").contains("stories.gguf is damaged on node"),
                    broken::toString);
            swarm.log.awaitLine(".*stories.gguf is damaged: at least \\d+ of its \\d+ pieces .*");
            swarm.awaitReady("a");
            assertTrue(prefixes.stream().noneMatch(Files::exists), "prefixes on the disk are dropped");
            JsonNode again = complete(swarm);
            assertEquals(right, again.get("choices"));
            assertEquals(
                    0, again.at("/usage/prompt_tokens_details/cached_tokens").asInt());

            StoredFile file = stored(swarm);
            swarm.stop("a");
            rot(file);
            swarm.start(Role.NODE, "a");
            swarm.awaitReady("a");
            swarm.assertAnswers(60, Sampling.GREEDY, () -> {});
        }
    }

    private Kernels watched(Kernels kernels) {
        return intercept(
                Kernels.class,
                kernels,
                (_, _, result) -> !(result instanceof CompiledStage stage)
                        ? result
                        : intercept(CompiledStage.class, stage, (method, _, same) -> {
                            if (method.equals("run")) {
                                afterBatch.run();
                            }
                            return same;
                        }));
    }

    private static JsonNode complete(SmallSwarm swarm) throws Exception {
        return JsonMapper.shared().readTree(swarm.http("/v1/completions", REQUEST));
    }

    private static StoredFile stored(SmallSwarm swarm) {
        return swarm.running("a").store().list().getFirst();
    }

    private List<Path> keptPrefixes() throws IOException {
        try (Stream<Path> files = Files.list(directory.resolve("a/kept"))) {
            return files.toList();
        }
    }

    /** Changes the text, but spares the blocks' scales, so that no overflow gives the damage away. */
    private static void rot(StoredFile file) {
        try (ModelFile model = ModelFile.open(SmallSwarm.MODEL)) {
            TensorInfo tensor = model.header().tensors().stream()
                    .filter(each -> each.name().equals("blk.0.ffn_down.weight"))
                    .findFirst()
                    .orElseThrow();
            long first = model.header().fileOffset(tensor);
            Rot.at(
                    file.path(),
                    LongStream.range(0, tensor.sizeBytes())
                            .filter(at -> at % Q8_BLOCK_BYTES >= 2 && at % 3 == 0)
                            .map(at -> first + at)
                            .toArray());
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** What the scrubber does when the node is idle. */
    private static void checkAgain(PieceVerifier integrity) {
        try {
            integrity.beginPass();
            assertTrue(integrity.checkDue());
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
