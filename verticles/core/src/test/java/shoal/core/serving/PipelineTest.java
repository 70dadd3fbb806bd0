package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.codec.wire.ActivationType.F16_SCALED;
import static shoal.codec.wire.ActivationType.F32;

import java.util.List;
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

    @Test
    void anotherNumberOfStagesKeepsAnAnswerExact() {
        var one = new Pipeline(Epoch.FIRST, List.of(hop(0)));
        var two = new Pipeline(Epoch.FIRST, List.of(hop(0), hop(1)));
        assertEquals(arithmetic(one, List.of("cpu"), _ -> F32), arithmetic(two, List.of("cpu", "cpu"), _ -> F32));
        assertNotEquals(
                arithmetic(two, List.of("cpu", "gpu"), _ -> F32), arithmetic(two, List.of("gpu", "cpu"), _ -> F32));
        assertNotEquals(
                arithmetic(one, List.of("cpu"), _ -> F16_SCALED),
                arithmetic(two, List.of("cpu", "cpu"), _ -> F16_SCALED));
    }

    @Test
    void oneStageWhoseSumsDependOnTheBatchMakesAPipelineInexact() {
        var two = new Pipeline(Epoch.FIRST, List.of(hop(0), hop(1)));
        assertTrue(
                Provenance.of(arithmetic(two, List.of("cpu", "gpu"), _ -> F32)).exact());
        assertFalse(Provenance.of(arithmetic(two, List.of("cpu", Provenance.BY_BATCH + "gpu"), _ -> F32))
                .exact());
    }

    @Test
    void eachStageButTheLastSendsWhatIsWanted() {
        var pipeline = new Pipeline(Epoch.FIRST, List.of(hop(0), hop(1), hop(2), hop(3)));
        assertEquals(
                List.of(F16_SCALED, F16_SCALED, F16_SCALED, F32),
                IntStream.range(0, 4)
                        .mapToObj(stage -> pipeline.sentBy(stage, _ -> F16_SCALED))
                        .toList());
        assertEquals(List.of(1, 3, 5), pipeline.roundedAfter(_ -> F16_SCALED));
        assertEquals(List.of(), pipeline.roundedAfter(_ -> F32));
    }

    private static String arithmetic(Pipeline pipeline, List<String> stages, IntFunction<ActivationType> wanted) {
        return pipeline.arithmetic(stages.stream().map(Arithmetic::parse).toList(), wanted)
                .text();
    }

    private static Pipeline.Hop hop(int stage) {
        var layers = new LayerRange(2 * stage, 2 * stage + 1);
        var shard = new ModelManifest.Shard(stage, "shard.gguf", layers, Hash256.ZERO, new InfoHash(Hash256.ZERO), 1);
        var node = new Contact(new NodeId(Hash256.ZERO), List.of(new Endpoint("127.0.0.1", 9)));
        return new Pipeline.Hop(shard, node, "native");
    }
}
