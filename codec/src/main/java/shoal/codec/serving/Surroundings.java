package shoal.codec.serving;

import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.draft.Proposal;
import shoal.codec.pipeline.Way;
import shoal.codec.wire.ActivationType;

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
    @Nullable Pipeline pipeline(Way route);

    /** How rows are to travel to the stage that begins with this layer. */
    ActivationType activations(int layer);

    /** How many values a row has before this layer. */
    int rowWidth(int layer);

    /** As {@link shoal.codec.draft.Proposer}. */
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

    /**
     * Whether a node of Shoal 0.6 or earlier has a KV cache that its order does not name. A coordinator of that version takes it for F16, and
     * may hand an answer over, or take one.
     */
    default boolean hasMetUnnamedCache() {
        return false;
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

    /** Opens one engine's way to the nodes' KV stores. Without one, the driver gets effects about prefixes and pages. */
    default @Nullable KvTransport openKvNetwork() {
        return null;
    }

    /** Whether the {@link #holders} may also answer requests, as replicas. It needs a {@link #openKvNetwork}. */
    default boolean allowsReplicas() {
        return false;
    }
}
