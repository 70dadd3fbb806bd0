package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.Slice;

/** Which stages get the coordinator's frames when a stranger is among them. */
class StageFrameRouterTest {
    private static final NodeId FIRST = id(1);
    private static final NodeId STRANGER = id(2);
    private static final NodeId LAST = id(3);

    private final List<String> sent = new ArrayList<>();

    @Test
    void workWaitsUntilTheLastStageKnowsHowToSample() {
        StageFrameRouter route = route(FIRST, STRANGER, LAST);
        route.send(open());
        route.send(tokens());
        route.send(tokens());
        route.passed(new BatchFrame.Barrier(7, Epoch.FIRST, 2, 5));
        assertEquals(List.of("2 OPEN_SEQUENCE", "2 BARRIER"), sent);
        route.passed(new BatchFrame.Barrier(7, Epoch.FIRST, 2, 0));
        route.send(tokens());
        assertEquals(Collections.nCopies(3, "0 TOKEN_BATCH"), sent.subList(2, sent.size()));
    }

    @Test
    void aStrangerAtAnEndIsSentNothing() {
        assertThrows(IllegalStateException.class, () -> route(STRANGER, LAST).send(tokens()));
        assertThrows(IllegalStateException.class, () -> route(FIRST, STRANGER).send(open()));
        assertEquals(List.of(), sent);
    }

    private StageFrameRouter route(NodeId... nodes) {
        List<Pipeline.Hop> hops = IntStream.range(0, nodes.length)
                .mapToObj(stage -> new Pipeline.Hop(
                        new ModelManifest.Shard(
                                stage,
                                "shard.gguf",
                                new LayerRange(stage, stage),
                                Hash256.ZERO,
                                new InfoHash(Hash256.ZERO),
                                1),
                        new Contact(nodes[stage], List.of(new Endpoint("127.0.0.1", 9))),
                        "native"))
                .toList();
        return new StageFrameRouter(
                7,
                new Pipeline(Epoch.FIRST, hops),
                node -> !node.equals(STRANGER),
                (stage, frame) -> sent.add(stage + " " + frame.type()));
    }

    private static Frame open() {
        return new BatchFrame.OpenSequence(7, Epoch.FIRST, 0, 1, 1, SamplingState.START, Sampling.GREEDY);
    }

    private static Frame tokens() {
        return new BatchFrame.TokenBatch(
                new BatchHead(7, Epoch.FIRST, 0, 0, 2, List.of(new Slice(1, 0, 1, true))), List.of(5));
    }

    private static NodeId id(int number) {
        return new NodeId(Hash256.sha256(new byte[] {(byte) number}));
    }
}
