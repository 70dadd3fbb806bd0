package shoal.verticles.coordinator;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ReductionOrder;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.wire.ActivationType;
import shoal.core.draft.LongestMatch;
import shoal.core.draft.Proposal;
import shoal.core.placement.Offloading;
import shoal.core.placement.PipelineRoute;
import shoal.core.placement.PlacementReconciler;
import shoal.core.scheduling.EmbeddingQueue;
import shoal.core.scheduling.Scheduler;
import shoal.core.serving.Coordinator;
import shoal.core.serving.EngineSettings;
import shoal.core.serving.LayerHolders;
import shoal.core.serving.Pipeline;
import shoal.core.serving.Surroundings;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.groups.TensorParallelTrust;
import shoal.verticles.coordinator.model.DraftThread;
import shoal.verticles.coordinator.model.EmbeddingPreprocessor;
import shoal.verticles.coordinator.model.NodeArithmetics;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.NodeDiscovery;
import shoal.verticles.coordinator.placement.PrefillNodeFinder;
import shoal.verticles.coordinator.prefixes.QuicKvTransport;
import shoal.verticles.coordinator.requests.EngineDriver;
import shoal.verticles.peer.PeerNetwork;

/** Answers a {@link Coordinator}'s look-ups from the model's header, the profile and the nodes' reports. One event loop. */
record CoordinatorLookups(
        ServedModel model,
        Profile profile,
        PeerNetwork endpoint,
        NodeDiscovery members,
        TensorParallelTrust groups,
        DraftThread drafts,
        PrefillNodeFinder prefillNodes,
        QuicKvTransport caches,
        NodeArithmetics arithmetics,
        IntSupplier reach)
        implements Surroundings {
    private static final Duration STALL = Duration.ofSeconds(60);
    private static final String WARM_UP_PROMPT = "Chapter 1. Once upon a time";

    /** The prefix cache keeps the KV caches of at least this many finished generations. */
    private static final int LEAST_KEPT = 16;

    Coordinator.Settings settings(boolean warmsUp) {
        Profile.Coordinator wishes = profile.coordinator();
        EmbeddingPreprocessor embedder = model.embedder();
        var engine = new EngineSettings(
                model.name(),
                model.manifest().modelRoot(),
                model.config().contextLength(),
                model.tokenizer().endOfGeneration(),
                new Scheduler.Settings(
                        Math.max(0, model.tokenizer().beginOfText()),
                        wishes.sequences(),
                        wishes.queue(),
                        // Each of a crowd comes back with its conversation.
                        Math.max(LEAST_KEPT, wishes.sequences()),
                        STALL),
                embedder == null
                        ? null
                        : new EmbeddingQueue.Settings(
                                embedder.pooling().width(),
                                embedder.pooling().readsInParts(),
                                wishes.sequences() + wishes.queue(),
                                STALL),
                wishes.drafting(),
                profile.prefix().minTokens(),
                new EngineSettings.Auditing(
                        profile.audit().effectivePercent() > 0,
                        profile.audit().tokens(),
                        profile.audit().hold()));
        return new Coordinator.Settings(
                engine,
                new PlacementReconciler.Settings(wishes.nodes(), wishes.spares(), wishes.placedForOrNull()),
                embedder != null
                        ? null
                        : new Coordinator.WarmUp(
                                model.encode(new JobMessage.Prompt.Text(WARM_UP_PROMPT), true, true),
                                model.manifest().shards().stream()
                                        .mapToLong(ModelManifest.Shard::size)
                                        .sum(),
                                Duration.ofSeconds(warmsUp ? wishes.warmUpSeconds() : 0)));
    }

    @Override
    public Contact self() {
        return endpoint.contact();
    }

    @Override
    public long nextId() {
        return EngineDriver.newId();
    }

    @Override
    public boolean trusts(NodeId node) {
        return profile.coordinator().trusts(node);
    }

    @Override
    public boolean mayHaveInexactHelpers(Set<NodeId> nodes) {
        return groups.mayBeInexact(nodes);
    }

    @Override
    public @Nullable Pipeline pipeline(PipelineRoute route) {
        var hops = new ArrayList<Pipeline.Hop>();
        for (ModelManifest.Shard shard : model.cutAs(route.cut()).manifest().shards()) {
            Result.Capabilities node = members.get(route.nodes().get(shard.index()));
            if (node == null) {
                return null;
            }
            hops.add(new Pipeline.Hop(shard, node.contact(), node.kernels()));
        }
        return new Pipeline(route.epoch(), hops);
    }

    @Override
    public ActivationType activations(int layer) {
        return ServedModel.encoding(profile.coordinator().activationType(), model.layout(), layer);
    }

    @Override
    public int rowWidth(int layer) {
        return model.layout().rowWidth(layer);
    }

    @Override
    public @Nullable Proposal lookUp(int[] text, int size) {
        return LongestMatch.propose(text, size);
    }

    @Override
    public boolean hasDraftModel() {
        return drafts.hasModel();
    }

    @Override
    public String text(List<Integer> tokens) {
        return model.text(tokens);
    }

    @Override
    public LayerHolders holders(Pipeline answering) {
        return prefillNodes.among(members.working(), answering);
    }

    @Override
    public boolean sharesPages(NodeId node) {
        return members.working().stream()
                .anyMatch(each -> each.node().equals(node) && each.cache().sharesPages());
    }

    @Override
    public boolean computeAlike(NodeId one, NodeId other) {
        return arithmetics.computeAlike(model, one, other);
    }

    @Override
    public int longestContext() {
        return reach.getAsInt();
    }

    @Override
    public boolean usesDevices(Pipeline stages) {
        return stages.nodes().stream()
                .map(members::get)
                .anyMatch(node -> node != null && Offloading.bytesOnGpu(node.devices(), node.kernels(), 0, 1) > 0);
    }

    @Override
    public boolean isInUse(NodeId node) {
        return members.get(node) instanceof Result.Capabilities known && known.inUse();
    }

    @Override
    public String nameOf(NodeId node) {
        return members.get(node) instanceof Result.Capabilities known
                        && !known.name().isEmpty()
                ? known.name()
                : Surroundings.super.nameOf(node);
    }

    @Override
    public List<NodeId> lenders() {
        return caches.lenders();
    }

    @Override
    public boolean keepsAnyLayers(NodeId node) {
        return caches.keepsAnyLayers(node);
    }

    @Override
    public String cpuOrder() {
        return ReductionOrder.NAME;
    }

    @Override
    public boolean wantsInt8Cache() {
        return arithmetics.isInt8();
    }

    /** Whoever names a number of nodes has asked for one pipeline through them. */
    @Override
    public boolean allowsReplicas() {
        return profile.coordinator().replicas() && profile.coordinator().nodes() == 1;
    }
}
