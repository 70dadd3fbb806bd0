package shoal.verticles.bus;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertCounts;
import shoal.core.models.ModelFacts;
import shoal.core.models.PromptProgress;

/** The messages within a process about a coordinator's state, plan and metrics. */
public interface StatusMessage {
    /**
     * How the swarm is.
     *
     * @param machines whether all machines are asked, which takes up to two seconds; else none are listed
     */
    record AskSwarm(boolean machines) {}

    /**
     * @param model null while it is not known
     * @param accepting whether requests are taken: it is ready, or others are about to take over for a machine that was lost
     * @param trouble why it is not ready, else empty
     * @param nodes the machines that answered just now
     * @param waitsForNodes whether it cannot become ready until another machine joins
     * @param leads whether this process coordinates the model
     * @param differences for each node that computes other bits than most, in what it differs and the remedy
     */
    record SwarmState(
            @Nullable String model,
            @Nullable ModelFacts facts,
            boolean ready,
            boolean accepting,
            String trouble,
            int generations,
            List<NodeState> nodes,
            boolean waitsForNodes,
            ProofMessage.AuditState audits,
            List<GroupState> groups,
            boolean leads,
            List<PromptProgress> prompts,
            Map<NodeId, String> differences) {}

    /**
     * One machine of the swarm.
     *
     * @param layers that are loaded
     * @param epoch of the pipeline that it computes for, null if it computes for none
     * @param state ready, serving, helping, standby or idle
     * @param name in the swarm's roster; empty without one
     * @param stages the layers that it computes now
     */
    record NodeState(
            NodeId node,
            long pid,
            String role,
            List<LayerRange> layers,
            @Nullable Epoch epoch,
            String state,
            String kernels,
            String host,
            int cores,
            String name,
            List<LayerRange> stages,
            List<Result.Link> links,
            NodeResources means) {}

    /**
     * @param memoryBytes that a machine offers
     * @param usedBytes of these, for the layers of all models
     * @param tokensPerSecond if it computed all of this model; 0 while it is not measured
     */
    record NodeResources(long memoryBytes, long usedBytes, double tokensPerSecond, boolean onBattery, boolean inUse) {}

    /**
     * Nodes that compute one stage together, as they reported a few seconds ago at most.
     *
     * @param members the leader first
     * @param tokenNanos the median of recent tokens; this and the next are 0 before the first
     * @param exchangeNanos the median of their exchanges, with the wait for slower members
     * @param gain the group's speed over the leader's own; 0 while it is not known
     */
    record GroupState(
            LayerRange layers,
            List<GroupMember> members,
            long tokenNanos,
            long exchangeNanos,
            int exchanges,
            double gain) {}

    /**
     * @param share of a token at present, 0 to 1
     * @param tokens that it had a share of, as the leader counts
     * @param ownTokens the same by its own count
     * @param trouble why it is not linked, else empty
     */
    record GroupMember(NodeId node, Part part, double share, long tokens, long ownTokens, String trouble) {
        public enum Part {
            LEADING,
            HELPING,
            /** It is linked, but the leader gives it no rows at present. */
            WAITING,
            FETCHING,
            UNLINKED;

            public String text() {
                return name().toLowerCase(Locale.ROOT);
            }
        }
    }

    /** What have stages and the ways between them done so far? */
    record AskWork() {}

    /**
     * What a coordinator knows without asking another machine.
     *
     * @param models one for each model that is served
     * @param nodes how many are in each state, by the names of {@link NodeState#state}
     */
    record Work(
            List<ModelWork> models,
            ProofMessage.AuditState audits,
            Duty duty,
            Map<String, Integer> nodes,
            List<GroupState> groups) {
        /** The work of a process without a coordinator. */
        public static final Work NONE =
                new Work(List.of(), ProofMessage.AuditState.NONE, Duty.NOT_READY, Map.of(), List.of());

        /** With the models and groups of a further coordinator of the machine. */
        public Work and(Work other) {
            return new Work(
                    Stream.concat(models.stream(), other.models.stream()).toList(),
                    audits,
                    duty,
                    nodes,
                    Stream.concat(groups.stream(), other.groups.stream()).toList());
        }
    }

    /** Says what a coordinator does with a request for its model. */
    enum Duty {
        SERVING,
        /** It follows the coordinator that works, and forwards requests there. */
        STANDBY,
        NOT_READY
    }

    /**
     * How full one model's scheduler is.
     *
     * @param queued generations that wait to be admitted
     * @param pagesUsed of the KV cache, those of finished generations in the prefix cache included
     * @param pages that the smallest stage has
     * @param cachedTokens of prompts, which the prefix cache has spared so far
     * @param failovers how often a pipeline in use has lost a stage
     */
    record ModelLoad(int queued, int pagesUsed, int pages, long cachedTokens, long failovers) {}

    /**
     * What one model's stages were measured to take.
     *
     * @param hops how many tokens tell what lies between the stages
     * @param hopSumMicros the sum over these tokens
     * @param hopMedianMicros what each way from machine to machine adds to a token; 0 before the first
     * @param hopSlowMicros the same of the slowest in a hundred
     * @param replayedPositions that were sent once more to stages that took over
     * @param copiedPositions of which these had copies instead
     * @param sectionPositions that each node has prefilled in sections, each layer counted
     */
    record ModelWork(
            String model,
            long hops,
            long hopSumMicros,
            long hopMedianMicros,
            long hopSlowMicros,
            long replayedPositions,
            long copiedPositions,
            long draftedTokens,
            long acceptedTokens,
            ModelLoad load,
            List<StageWork> stages,
            List<List<StageWork>> replicas,
            Map<NodeId, Long> sectionPositions) {}

    /** By its own word, since its pipeline has so many stages. */
    record StageWork(
            NodeId node,
            LayerRange layers,
            long busyMicros,
            long tokens,
            long batches,
            @Nullable ExpertCounts experts) {}

    /** How would layers be placed now, and what is each node worth? @param sequences as the profile's, null for that */
    record AskPlan(@Nullable Integer sequences) {}

    /** The plan, as {@code shoal.core.placement.PlanReport} tells it. */
    record PlanReply(Map<String, Object> report) {}
}
