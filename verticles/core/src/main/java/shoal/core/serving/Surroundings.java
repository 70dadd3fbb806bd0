package shoal.core.serving;

import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ActivationType;
import shoal.core.draft.Proposal;
import shoal.core.placement.PipelineRoute;

/** What a coordinator's machines look up in the process around them. No method blocks or changes anything but {@link #nextId}. */
public interface Surroundings {
    /** Where sampled tokens go. */
    Contact self();

    /** A number other than 0 that no peer can guess, for a pipeline or a session. */
    long nextId();

    /** Whether a node may see token ids. */
    boolean trusts(NodeId node);

    /** Whether a tensor-parallel worker with a reduction order of its own may compute for one of these nodes now. */
    boolean mayHaveInexactHelpers(Set<NodeId> nodes);

    /** Null if one of the route's nodes is gone. */
    @Nullable Pipeline pipeline(PipelineRoute route);

    /** How rows are to travel to the stage that begins with this layer. */
    ActivationType activations(int layer);

    /** How many values a row has before this layer. */
    int rowWidth(int layer);

    /** As {@link shoal.core.draft.Proposer}. */
    @Nullable Proposal lookUp(int[] text, int size);

    /** Whether a draft model answers {@link EngineEffect.Draft} now. */
    boolean hasDraftModel();

    /** What tokens stand for, for a receipt. */
    String text(List<Integer> tokens);

    /** The trusted nodes that could prefill a prompt now. */
    default LayerHolders holders(Pipeline answering) {
        return LayerHolders.NONE;
    }

    /** Whether a node's sections compute within the KV pages of its answering stage. */
    default boolean sharesPages(NodeId node) {
        return false;
    }

    /** Whether two nodes are expected to compute the same bits. One of them may be gone. */
    default boolean computeAlike(NodeId one, NodeId other) {
        return true;
    }

    /** The longest context that any placement on the present nodes holds; 0 if that is not known. */
    default int longestContext() {
        return 0;
    }

    /** Whether one of the stages computes on a GPU. */
    default boolean usesDevices(Pipeline stages) {
        return false;
    }

    /** Whether a node gives way to its user's other programs. */
    default boolean isInUse(NodeId node) {
        return false;
    }

    /** What people call a node. */
    default String nameOf(NodeId node) {
        return "node " + node.toShortHex();
    }

    /** The connected nodes whose files of KV pages any stage may believe. */
    List<NodeId> lenders();

    /** A machine that was invited only to compute keeps no other layers than its own. */
    default boolean keepsAnyLayers(NodeId node) {
        return true;
    }

    /** The reduction order of the CPU kernels. */
    String cpuOrder();

    /** Whether the stages are to keep an int8 KV cache, where their setting leaves that open. */
    default boolean wantsInt8Cache() {
        return false;
    }

    /** What moves one engine's KV pages. A test of the engine's own decisions scripts it. */
    default KvMover kvMover(long engine, EngineSettings settings, Consumer<EngineEffect> out, LongSupplier clock) {
        return new KvTransferScheduler(engine, settings, this, out, clock);
    }

    /** Whether the {@link #holders} may also answer requests, as replicas.  */
    default boolean allowsReplicas() {
        return false;
    }
}
