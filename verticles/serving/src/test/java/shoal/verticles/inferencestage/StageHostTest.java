package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.make.FileType;
import shoal.bridge.make.RandomModel;
import shoal.bridge.make.Recipe;
import shoal.bridge.model.Stage;
import shoal.bridge.model.StageMemory;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.verticles.bus.Local;
import shoal.verticles.config.ProfileReader;

/** A machine's owner says how much of it a node may take. */
class StageHostTest {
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
        try (var _ = new StageHost(profile.compute())) {
            Set<Thread> more = computing();
            more.removeAll(before);
            assertEquals(threads - 1, more.size());
        }
    }

    @Test
    void aContextThatDoesNotFitIsShortenedUnlessItWasAskedFor(@TempDir Path folder) throws IOException {
        Path file = folder.resolve("long.gguf");
        RandomModel.write(
                new Recipe("long", Recipe.Family.LLAMA, 1, 32, 1, 1, 32, 32, 1024, 262_144, 1e6f, 0, 0, 0, true),
                FileType.Q8_0,
                false,
                1,
                file,
                _ -> {});
        var layers = new LayerRange(0, 0);
        var wish = new Local.OpenStage(file, Hash256.ZERO, Hash256.ZERO, layers, null, null, null);
        ProfileReader profile = new ProfileReader().set("compute.device=cpu").set("compute.memoryBytes=2000000");
        try (var host = new StageHost(profile.read().compute())) {
            host.open(wish);
            Stage stage = host.find(Hash256.ZERO, layers);
            assertEquals(
                    (2_000_000 - stage.memory().weightsBytes()) / 128,
                    host.room(stage).contextLength());
        }
        try (var host =
                new StageHost(profile.set("compute.contextLength=20000").read().compute())) {
            assertThrows(IllegalStateException.class, () -> host.open(wish));
        }
    }

    /** These are the sizes of Qwen3.5-27B, and of a stage without attention. */
    @ParameterizedTest
    @ValueSource(longs = {65_536, 0})
    void snapshotsAreCountedInPages(long bytesPerToken) {
        var memory = new StageMemory(0, bytesPerToken, 150L << 20);
        StageRoom room = StageRoom.of(memory, 4L << 30, 4096);
        assertEquals(27, room.pages() / room.snapshotPages());
        StageRoom least = StageRoom.of(memory, -1, 4096);
        assertEquals(256, least.pages() - 3 * least.snapshotPages());
    }
}
