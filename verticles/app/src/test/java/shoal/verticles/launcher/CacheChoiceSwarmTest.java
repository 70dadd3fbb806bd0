package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.launcher.Interception.intercept;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.Kernels;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.StatusMessage;
import tools.jackson.databind.json.JsonMapper;

/** A swarm's nodes keep one type of KV cache, which follows what all of them can do. */
@Timeout(300)
class CacheChoiceSwarmTest {
    /** So hot a sampling takes another token at the least change of the logits. It never ends a story. */
    private static final Sampling HOT = new Sampling(2f, 0, 1, 0, 42).banning(Set.of(2));

    private static final int TOKENS = 240;

    @TempDir
    Path directory;

    @Test
    void aNodeWithoutInt8ChangesAllAndItsLossChangesNothing() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            swarm.start(Role.NODE, "first");
            swarm.start(Role.COORDINATOR, "coordinator");
            swarm.awaitReady("first");
            swarm.node("far", 25);
            swarm.log.awaitLine(swarm.id("far").toShortHex() + " stands by for layers 0-7");
            swarm.assertAnswers(TOKENS, HOT, () -> {});
            assertPlans(swarm, "int8");

            swarm.node("floats", 60, "compute.cache=f16");
            swarm.log.awaitLine("layers 0-7: the KV cache is f16 from now on");
            swarm.awaitReady("first");
            swarm.cache = CacheType.F16;
            swarm.assertAnswers(TOKENS, HOT, () -> {});
            assertPlans(swarm, "f16");

            // The spare was loaded with int8.
            swarm.stop("floats");
            swarm.assertAnswers(TOKENS, HOT, () -> swarm.end("first"));
            List<String> lines = swarm.log.rest();
            assertTrue(
                    lines.stream().noneMatch(line -> line.matches(".*(takes no copies|may differ).*")),
                    lines::toString);

            swarm.node("floats", 60);
            swarm.log.awaitLine("layers 0-7: the KV cache is int8 from now on");
            swarm.awaitReady("far");
            swarm.cache = CacheType.INT8;
            swarm.assertAnswers(TOKENS, HOT, () -> {});
        }
    }

    @Test
    void aRunningAnswerKeepsItsCache() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            swarm.node("first", 15);
            swarm.start(Role.COORDINATOR, "coordinator");
            swarm.awaitReady("first");
            var joining = new FutureTask<>(() -> {
                swarm.node("floats", 60, "compute.cache=f16");
                return true;
            });
            swarm.assertAnswers(TOKENS, HOT, () -> Thread.ofPlatform().start(joining));
            joining.get();
            swarm.log.awaitLine("layers 0-7: the KV cache is f16 from now on");
        }
    }

    @Test
    void aFailoverPrefersTheSpareWithTheSameCacheAndStatusNamesTheOther() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            swarm.start(Role.NODE, "first", "compute.cache=f16");
            swarm.start(Role.COORDINATOR, "coordinator");
            swarm.awaitReady("first");
            swarm.aroundKernels("odd", CacheChoiceSwarmTest::slowed);
            swarm.start(Role.NODE, "odd", "compute.cache=q8_0");
            swarm.log.awaitLine(swarm.id("odd").toShortHex() + " stands by for layers 0-7");
            swarm.aroundKernels("alike", CacheChoiceSwarmTest::slowed);
            swarm.start(Role.NODE, "alike");
            swarm.log.awaitLine(swarm.id("alike").toShortHex() + " stands by for layers 0-7");

            var differences = new HashMap<String, String>();
            JsonMapper.shared()
                    .readTree(swarm.http("/v1/shoal/nodes", ""))
                    .path("nodes")
                    .valueStream()
                    .filter(node -> node.path("differs").isString())
                    .forEach(node -> differences.put(
                            node.path("id").asString(), node.path("differs").asString()));
            assertEquals(
                    Map.of(
                            swarm.id("odd").toHex(),
                            "it computes with a KV cache of q8_0 instead of f16, so an answer that it shares or takes over is not exact."
                                    + " For equal bits, run there: shoal config set compute.cache auto"),
                    differences);

            swarm.stop("first");
            String ready = swarm.log.awaitLine("ready: .*").getLast();
            assertTrue(ready.contains(swarm.id("alike").toShortHex()), ready);

            swarm.stop("odd"); // It would take over from a node that a busy host slows down.
            swarm.cache = CacheType.F16;
            swarm.assertAnswers(TOKENS / 3, HOT, () -> {});
        }
    }

    /** Otherwise a later node is measured with warmer code than the first, and takes its layers. */
    private static Kernels slowed(Kernels kernels) {
        return intercept(
                Kernels.class,
                kernels,
                (_, _, result) -> !(result instanceof CompiledStage stage)
                        ? result
                        : intercept(CompiledStage.class, stage, (method, _, same) -> {
                            if (method.equals("run")) {
                                LockSupport.parkNanos(25_000_000);
                            }
                            return same;
                        }));
    }

    private static void assertPlans(SmallSwarm swarm, String cache) {
        Object memory = swarm.bus("coordinator")
                .ask(BusAddresses.PLAN, new StatusMessage.AskPlan(null))
                .await()
                .report()
                .get("memory");
        assertEquals(cache, ((Map<?, ?>) ((List<?>) memory).getFirst()).get("cache_type"));
    }
}
