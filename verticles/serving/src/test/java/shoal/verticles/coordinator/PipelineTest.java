package shoal.verticles.coordinator;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.codec.wire.ActivationType.F16_SCALED;
import static shoal.codec.wire.ActivationType.F32;

import java.io.IOException;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.bridge.model.ModelFile;
import shoal.bridge.model.ModelLayout;
import shoal.bridge.model.arch.Architectures;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.wire.ActivationType;
import shoal.verticles.TinyModels;

class PipelineTest {
    @Test
    void anotherNumberOfStagesKeepsAnAnswerExact() {
        assertFalse(Served.changesOrder(List.of("cpu"), List.of("cpu", "cpu")));
        assertTrue(Served.changesOrder(List.of("cpu", "gpu"), List.of("gpu", "cpu")));
    }

    @Test
    void anOlderNodeSendsAndReceivesF32() {
        Set<ActivationType> all = Set.of(ActivationType.values());
        var pipeline = new Pipeline(
                Epoch.FIRST, List.of(hop(0, all), hop(1, ActivationType.BASELINE), hop(2, all), hop(3, all)));
        assertEquals(
                List.of(F32, F32, F16_SCALED, F32),
                IntStream.range(0, 4)
                        .mapToObj(stage -> pipeline.sentBy(stage, _ -> F16_SCALED))
                        .toList());
        assertEquals(List.of(5), pipeline.roundedAfter(_ -> F16_SCALED));
        assertEquals(List.of(), pipeline.roundedAfter(_ -> F32));
    }

    private static Pipeline.Hop hop(int stage, Set<ActivationType> known) {
        var layers = new LayerRange(2 * stage, 2 * stage + 1);
        var shard = new ModelManifest.Shard(stage, "shard.gguf", layers, Hash256.ZERO, new InfoHash(Hash256.ZERO), 1);
        var node = new Contact(new NodeId(Hash256.ZERO), List.of(new Endpoint("127.0.0.1", 9)));
        return new Pipeline.Hop(shard, node, "native", known);
    }

    @Test
    void rowsWithTokenIdsAreNotRounded() throws IOException {
        try (ModelFile file = ModelFile.open(TinyModels.file("deepseek4"))) {
            ModelLayout layout = Architectures.layout(file.header());
            assertEquals(F32, Pipeline.encoding(F16_SCALED, layout, 1));
            assertEquals(
                    F16_SCALED,
                    Pipeline.encoding(
                            F16_SCALED,
                            layout,
                            Architectures.config(file.header()).layers() - 1));
        }
    }
}
