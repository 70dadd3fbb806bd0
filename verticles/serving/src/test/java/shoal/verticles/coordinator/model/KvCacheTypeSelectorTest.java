package shoal.verticles.coordinator.model;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.wire.ModelPreset;
import shoal.core.placement.CutCosts;
import shoal.engine.generate.ContextMemory;

class KvCacheTypeSelectorTest {
    @Test
    void keptCostsFollowAChangeOfTheCache() throws IOException {
        Path file = Path.of(
                System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");
        Hash256 root = Hash256.sha256(new byte[0]);
        ServedModel model = ServedModel.cut(file, "stories.gguf", root, new InfoHash(root), 1, ModelPreset.NONE);
        Function<ContextMemory, CutCosts> whole =
                memory -> memory.cuts(List.of(model.config().allLayers()), 256);
        var choice = new KvCacheTypeSelector("auto");
        choice.review(model);
        assertTrue(choice.isInt8());
        CutCosts kept = choice.costs(model, whole).withPositions(256);
        long withInt8 = kept.contextBytes(0, 0);
        assertEquals(whole.apply(choice.memory(model)).contextBytes(0, 0), withInt8);

        choice.heard(NodeArithmeticsTest.report(new NodeId(root), "opencl:0", "auto"));
        choice.review(model);
        assertFalse(choice.isInt8());
        assertEquals(whole.apply(choice.memory(model)).contextBytes(0, 0), kept.contextBytes(0, 0));
        assertTrue(kept.contextBytes(0, 0) > withInt8);
    }
}
