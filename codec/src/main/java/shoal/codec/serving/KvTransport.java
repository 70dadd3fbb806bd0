package shoal.codec.serving;

import java.util.List;
import java.util.Queue;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;

/**
 * Carries the questions of {@link KvTransferScheduler} to the nodes. They pass beside the engine's effects and
 * inputs: the driver queues each reply, and then gives the engine a tick. No method blocks, or calls back.
 */
public interface KvTransport {
    /** @param frame a {@link Frame.Refused} also if the node cannot be reached */
    record Reply(long question, Frame frame) {}

    /** The connected nodes whose files any stage may believe. */
    List<NodeId> lenders();

    /** Whether a node takes {@link shoal.codec.prefix.KvMessage}s, and so reports its progress. */
    boolean isRecent(NodeId node);

    /** A machine that was invited only to compute keeps no other layers than its own. */
    boolean keepsAnyLayers(NodeId node);

    /** The reduction order of the CPU kernels. */
    String cpuOrder();

    /** Returns the number that the replies will have. */
    long ask(NodeId node, Frame.Prefix question);

    void cancel(long question);

    /** The replies to this instance's questions, which the engine takes out. */
    Queue<Reply> replies();
}
