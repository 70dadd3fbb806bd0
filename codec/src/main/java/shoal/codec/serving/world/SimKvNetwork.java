package shoal.codec.serving.world;

import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import shoal.codec.base.NodeId;
import shoal.codec.prefix.KvMessage;
import shoal.codec.serving.EngineInput;
import shoal.codec.serving.KvTransport;
import shoal.codec.serving.world.SimStreams.End;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;

/** Carries an engine's questions about KV pages to the simulated nodes, in their wire form. */
final class SimKvNetwork implements KvTransport {
    private final SimHost host;
    private final SimCoordinator coordinator;
    private final Map<Long, End> streams = new HashMap<>();
    private final Queue<KvTransport.Reply> replies = new ArrayDeque<>();
    private long questions;

    SimKvNetwork(SimHost host, SimCoordinator coordinator) {
        this.host = host;
        this.coordinator = coordinator;
    }

    @Override
    public List<NodeId> lenders() {
        return host.cluster.hosts.stream()
                .map(node -> node.id)
                .filter(node -> coordinator.nodes.knows(node) && coordinator.trusts(node))
                .toList();
    }

    @Override
    public boolean isRecent(NodeId node) {
        return !host.cluster.host(node).spec.older();
    }

    @Override
    public String cpuOrder() {
        return Scenario.Host.USUAL_ORDER;
    }

    @Override
    public long ask(NodeId id, Frame.Prefix question) {
        long number = ++questions;
        SimHost node = host.cluster.host(id);
        End stream = coordinator
                .model
                .open(host, node)
                .onClose(() -> hear(number, new Frame.Refused(ErrorCode.LOST, node + " is gone")));
        streams.put(number, stream);
        stream.send(far -> coordinator
                .model
                .node(node)
                .kv
                .serve(question, new SimKvNode.Asker(far, frame -> far.send(_ -> hear(number, frame)))));
        return number;
    }

    private void hear(long number, Frame frame) {
        if (!KvMessage.isIn(frame)) {
            cancel(number);
        }
        replies.add(new KvTransport.Reply(number, frame));
        coordinator.feed(new EngineInput.Tick());
    }

    @Override
    public void cancel(long question) {
        if (streams.remove(question) instanceof End stream) {
            stream.close();
        }
    }

    @Override
    public Queue<KvTransport.Reply> replies() {
        return replies;
    }

    @Override
    public boolean keepsAnyLayers(NodeId node) {
        return true;
    }
}
