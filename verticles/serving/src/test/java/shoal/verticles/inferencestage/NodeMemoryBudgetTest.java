package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.CacheType;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.command.CommandException;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Overlays;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;

final class NodeMemoryBudgetTest {
    static final LayerRange LAYERS = new LayerRange(0, 0);

    /** Its cache takes 128 bytes for a token. */
    static StageMessage.OpenStage tinyStage(Path folder) throws IOException {
        Path file = folder.resolve("tiny.gguf");
        var recipe = new Recipe("tiny", Recipe.Family.LLAMA, 1, 32, 1, 1, 32, 32, 1024, 262_144, 1e6f, 0, 0, 0, true);
        RandomModel.write(recipe, FileType.Q8_0, false, 1, file, _ -> {});
        return new StageMessage.OpenStage(
                file, Hash256.ZERO, Hash256.ZERO, LAYERS, null, null, null, Overlays.NONE, List.of(), false);
    }

    static Profile.Compute offering(long bytes) {
        return new ProfileReader()
                .set("compute.device=cpu")
                .set("compute.memoryBytes=" + bytes)
                .read()
                .compute();
    }

    @Test
    void aMachineKeepsAQuarterOfItsMemoryAndAtMost8GiB() {
        assertEquals(6L << 30, NodeMemoryBudget.withoutReserve(8L << 30));
        assertEquals(120L << 30, NodeMemoryBudget.withoutReserve(128L << 30));
    }

    @Test
    void aGpuAddsItsMemoryUnlessALimitIsSet() {
        long main = NodeMemoryBudget.memoryBytes(offering(0));
        var unlimited = new NodeMemoryBudget(offering(0), 1000);
        assertEquals(main + 1000, unlimited.freeBytes(List.of()));
        assertEquals(main, unlimited.freeMainBytes(List.of()));
        assertEquals(300_000, new NodeMemoryBudget(offering(300_000), 1000).totalBytes());
    }

    @Test
    void aStageThatIsBeingOpenedHoldsItsMemory(@TempDir Path folder) throws IOException {
        StageMessage.OpenStage wish = tinyStage(folder);
        var memory = new NodeMemoryBudget(offering(300_000), 0);
        try (var host = new StageRegistry(offering(300_000), null);
                ModelFile file = ModelFile.open(wish.file())) {
            LongSupplier reserve = () -> memory.reserve(
                            file.header(),
                            CacheType.F16,
                            wish,
                            ExpertRegistry.of(file.header()),
                            List.of(),
                            host.experts())
                    .bytes();
            long first = reserve.getAsLong();
            assertEquals(
                    ErrorCode.MEMORY,
                    CommandException.codeOf(assertThrows(CommandException.class, reserve::getAsLong)));
            memory.release(first);
            assertEquals(first, reserve.getAsLong());
        }
    }
}
