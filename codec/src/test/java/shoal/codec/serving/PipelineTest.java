package shoal.codec.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.codec.wire.ActivationType.F16_SCALED;
import static shoal.codec.wire.ActivationType.F32;

import java.util.List;
import java.util.Set;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.Provenance;

class PipelineTest {
    private static final Set<ActivationType> ALL = Set.of(ActivationType.values());

    @Test
    void anotherNumberOfStagesKeepsAnAnswerExact() {
        var one = new Pipeline(Epoch.FIRST, List.of(hop(0, ALL)));
        var two = new Pipeline(Epoch.FIRST, List.of(hop(0, ALL), hop(1, ALL)));
        assertEquals(arithmetic(one, List.of("cpu"), _ -> F32), arithmetic(two, List.of("cpu", "cpu"), _ -> F32));
        assertNotEquals(
                arithmetic(two, List.of("cpu", "gpu"), _ -> F32), arithmetic(two, List.of("gpu", "cpu"), _ -> F32));
        assertNotEquals(
                arithmetic(one, List.of("cpu"), _ -> F16_SCALED),
                arithmetic(two, List.of("cpu", "cpu"), _ -> F16_SCALED));
    }

    @Test
    void oneStageWhoseSumsDependOnTheBatchMakesAPipelineInexact() {
        var two = new Pipeline(Epoch.FIRST, List.of(hop(0, ALL), hop(1, ALL)));
        assertTrue(
                Provenance.of(arithmetic(two, List.of("cpu", "gpu"), _ -> F32)).exact());
        assertFalse(Provenance.of(arithmetic(two, List.of("cpu", Provenance.BY_BATCH + "gpu"), _ -> F32))
                .exact());
    }

    @Test
    void anOlderNodeSendsAndReceivesF32() {
        var pipeline = new Pipeline(
                Epoch.FIRST, List.of(hop(0, ALL), hop(1, ActivationType.BASELINE), hop(2, ALL), hop(3, ALL)));
        assertEquals(
                List.of(F32, F32, F16_SCALED, F32),
                IntStream.range(0, 4)
                        .mapToObj(stage -> pipeline.sentBy(stage, _ -> F16_SCALED))
                        .toList());
        assertEquals(List.of(5), pipeline.roundedAfter(_ -> F16_SCALED));
        assertEquals(List.of(), pipeline.roundedAfter(_ -> F32));
    }

    private static String arithmetic(Pipeline pipeline, List<String> stages, IntFunction<ActivationType> wanted) {
        return pipeline.arithmetic(stages.stream().map(Arithmetic::parse).toList(), wanted)
                .text();
    }

    private static Pipeline.Hop hop(int stage, Set<ActivationType> known) {
        var layers = new LayerRange(2 * stage, 2 * stage + 1);
        var shard = new ModelManifest.Shard(stage, "shard.gguf", layers, Hash256.ZERO, new InfoHash(Hash256.ZERO), 1);
        var node = new Contact(new NodeId(Hash256.ZERO), List.of(new Endpoint("127.0.0.1", 9)));
        return new Pipeline.Hop(shard, node, "native", known);
    }
}
