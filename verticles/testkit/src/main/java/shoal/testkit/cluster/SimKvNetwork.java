package shoal.testkit.cluster;

import java.util.HashMap;
import java.util.Map;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.core.prefix.KvMessage;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.EngineInput;
import shoal.testkit.cluster.SimStreams.End;

/** Carries an engine's questions about KV pages to the simulated nodes, in their wire form. */
final class SimKvNetwork {
    private record Question(long engine, long number) {}

    private final SimHost host;
    private final SimCoordinator coordinator;
    private final Map<Question, End> streams = new HashMap<>();

    SimKvNetwork(SimHost host, SimCoordinator coordinator) {
        this.host = host;
        this.coordinator = coordinator;
    }

    void ask(EngineEffect.AskKv wish) {
        var number = new Question(wish.engine(), wish.question());
        SimHost node = host.cluster.host(wish.node());
        End stream = coordinator
                .model
                .open(host, node)
                .onClose(() -> hear(number, new ConnectionFrame.Refused(ErrorCode.LOST, node + " is gone")));
        streams.put(number, stream);
        stream.send(far -> coordinator
                .model
                .node(node)
                .kv
                .serve(wish.frame(), new SimKvNode.Asker(far, frame -> far.send(_ -> hear(number, frame)))));
    }

    private void hear(Question number, Frame frame) {
        if (!KvMessage.isIn(frame)) {
            cancel(number);
        }
        coordinator.feed(new EngineInput.KvReply(number.engine, number.number, frame));
    }

    void cancel(EngineEffect.CancelKv wish) {
        cancel(new Question(wish.engine(), wish.question()));
    }

    private void cancel(Question question) {
        if (streams.remove(question) instanceof End stream) {
            stream.close();
        }
    }
}
