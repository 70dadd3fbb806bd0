package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.command.CommandException;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Overlays;
import shoal.core.expert.ExpertSlots;
import shoal.engine.expert.ExpertCache;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageMemory;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.ProfileReader;

/** A machine's owner says how much of it a node may take. */
class StageRegistryTest {
    private static Set<Thread> computing() {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().startsWith("shoal-compute-"))
                .collect(Collectors.toSet());
    }

    /** The thread that hands work over computes too. */
    @ParameterizedTest
    @ValueSource(ints = {1, 2, 5})
    void asManyThreadsComputeAsTheProfileSays(int threads) {
        Set<Thread> before = computing();
        var profile = new ProfileReader().set("compute.threads=" + threads).read();
        try (var _ = new StageRegistry(profile.compute(), null)) {
            Set<Thread> more = computing();
            more.removeAll(before);
            assertEquals(threads - 1, more.size());
        }
    }

    @Test
    void aContextThatDoesNotFitIsShortenedDownToTheLeast(@TempDir Path folder) throws IOException {
        Path file = folder.resolve("long.gguf");
        RandomModel.write(
                new Recipe("long", Recipe.Family.LLAMA, 1, 32, 1, 1, 32, 32, 1024, 262_144, 1e6f, 0, 0, 0, true),
                FileType.Q8_0,
                false,
                1,
                file,
                _ -> {});
        var layers = new LayerRange(0, 0);
        var wish = new StageMessage.OpenStage(
                file, Hash256.ZERO, Hash256.ZERO, layers, null, null, null, Overlays.NONE, List.of(), false);
        ProfileReader profile = new ProfileReader().set("compute.device=cpu").set("compute.memoryBytes=2000000");
        try (var host = new StageRegistry(profile.read().compute(), null)) {
            host.open(wish);
            Stage stage = host.find(Hash256.ZERO, layers);
            assertEquals(
                    (2_000_000 - stage.memory().weightsBytes()) / 128,
                    host.room(stage).contextLength());
            KvCapacity alone = host.room(stage);
            assertTrue(host.leaveToDrafts(100 * 16 * 128));
            assertEquals(new KvCapacity(alone.pages() - 100, 0, alone.contextLength() - 1600), host.room(stage));
            assertTrue(host.leaveToDrafts(0));
            assertEquals(alone, host.room(stage));
        }
        long weights;
        try (var host = new StageRegistry(
                profile.set("compute.contextLength=20000").read().compute(), null)) {
            assertTrue(host.open(wish).memoryBytes() <= 2_000_000);
            Stage stage = host.find(Hash256.ZERO, layers);
            weights = stage.memory().weightsBytes();
            assertEquals((2_000_000 - weights) / 128, host.room(stage).contextLength());
        }
        try (var host = new StageRegistry(
                profile.set("compute.memoryBytes=" + (weights + 255 * 128))
                        .read()
                        .compute(),
                null)) {
            assertEquals(
                    ErrorCode.MEMORY,
                    assertThrows(CommandException.class, () -> host.open(wish)).code());
        }
    }

    @Test
    void stagesShareTheNodesLimitForExperts(@TempDir Path folder) throws IOException {
        Path file = folder.resolve("mixture.gguf");
        RandomModel.write(Recipe.of("mixtral-tiny"), FileType.Q8_0, false, 1, file, _ -> {});
        ExpertRegistry experts;
        long size;
        try (ModelFile model = ModelFile.open(file)) {
            experts = ExpertRegistry.of(model.header());
            size = model.sizeBytes();
        }
        var first = new StageMessage.OpenStage(
                file,
                Hash256.ZERO,
                Hash256.ZERO,
                new LayerRange(0, 0),
                null,
                null,
                null,
                Overlays.NONE,
                List.of(),
                false);
        var second = new StageMessage.OpenStage(
                file,
                Hash256.ZERO,
                Hash256.ZERO,
                new LayerRange(1, 1),
                null,
                null,
                null,
                Overlays.NONE,
                List.of(),
                false);
        long limit = 2 * ExpertSlots.leastBytes(experts);
        try (var host = new StageRegistry(
                new ProfileReader().set("compute.expertBytes=" + limit).read().compute(), null)) {
            host.open(first);
            ExpertCache cache = host.expertCache(host.find(Hash256.ZERO, first.layers()));
            cache.pin(cache.registry().all());
            cache.awaitIdle();
            assertEquals(limit, cache.counts().residentBytes());
            host.open(second);
            assertEquals(limit / 2, cache.counts().residentBytes());
            assertEquals(
                    limit,
                    host.expertCaches().stream()
                            .mapToLong(ExpertCache::limitBytes)
                            .sum());
            StageSpeedProbe.tokenNanos(host.find(Hash256.ZERO, first.layers()));
            host.close(Hash256.ZERO, second.layers());
            assertEquals(limit, cache.limitBytes());
        }
        try (var host = new StageRegistry(
                new ProfileReader().set("compute.expertBytes=1000").read().compute(), null)) {
            String why = assertThrows(IllegalArgumentException.class, () -> host.open(first))
                    .getMessage();
            assertTrue(why.startsWith("the limit for experts is 1,000 bytes, but every token needs 2 experts"), why);
        }
        var small = new ProfileReader()
                .set("compute.device=cpu")
                .set("compute.contextLength=16")
                .set("compute.memoryBytes=" + (size - experts.totalBytes() / 4));
        try (var host = new StageRegistry(small.read().compute(), null)) {
            host.open(new StageMessage.OpenStage(
                    file,
                    Hash256.ZERO,
                    Hash256.ZERO,
                    new LayerRange(0, experts.layers().getLast()),
                    null,
                    null,
                    null,
                    Overlays.NONE,
                    List.of(),
                    false));
            assertTrue(host.expertCaches().getFirst().limitBytes() < experts.totalBytes());
        }
    }

    /** These are the sizes of Qwen3.5-27B, and of a stage without attention. */
    @ParameterizedTest
    @ValueSource(longs = {65_536, 0})
    void snapshotsAreCountedInPages(long bytesPerToken) {
        var memory = new StageMemory(0, bytesPerToken, 150L << 20);
        KvCapacity room = KvCapacity.of(memory, 4L << 30, 4096);
        assertEquals(27, room.pages() / room.snapshotPages());
        KvCapacity least = KvCapacity.of(memory, -1, 4096);
        assertEquals(256, least.pages() - 3 * least.snapshotPages());
    }
}
