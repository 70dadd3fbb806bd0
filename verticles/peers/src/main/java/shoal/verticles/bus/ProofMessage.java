package shoal.verticles.bus;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Verdict;

/** The messages within a process about audits and proofs. */
public interface ProofMessage {
    /** A coordinator's question for a stage's transcripts. */
    record AskTranscripts(NodeId from, AuditMessage question) {}

    /** All verdicts of another coordinator that stand. */
    record VerdictsHeard(NodeId judge, List<Verdict> verdicts) {}

    /**
     * What audits have done since the coordinator started.
     *
     * @param percent as {@code audit.percent}
     * @param checkpoints that have passed
     * @param confirmed claims of stages that an audit has confirmed
     * @param positions that were recomputed, each stage counted
     * @param redos how often an answer was redone
     * @param dissolved how many groups gave a false result
     * @param excluded the nodes that compute in no group because of that, or because they lied
     */
    record AuditState(
            int percent,
            long checkpoints,
            long confirmed,
            long positions,
            long redos,
            List<Verdict> liars,
            long dissolved,
            List<NodeId> excluded) {
        public static final AuditState NONE = new AuditState(0, 0, 0, 0, 0, List.of(), 0, List.of());
    }

    /** Generate some tokens, and have every stage say what went in and out. */
    record AskProof(String prompt, int tokens, String user) {}

    /**
     * The answer at {@code /v1/shoal/proof}: what the swarm consists of, and what its stages noted of one generation. Ids and hashes are in
     * hex, and a range is its two ends.
     *
     * @param modelRoot pieces root of the whole model
     * @param unsplit whether all shards are cut from the one file of the whole model
     * @param bootstrap addresses of members of the DHT
     * @param tokens that were generated
     * @param trouble why there is no generation, else empty
     */
    record Proof(
            String model,
            String modelRoot,
            boolean unsplit,
            String cluster,
            List<String> bootstrap,
            List<ProvenFile> files,
            List<ProvenStage> stages,
            List<ProvenHelp> helpers,
            List<Integer> promptTokens,
            List<Integer> tokens,
            String trouble) {}

    /** A file of the model, and the nodes that should have its layers loaded. */
    record ProvenFile(
            String name, List<Integer> layers, String piecesRoot, String infoHash, long size, List<String> nodes) {}

    /**
     * What a helper and its leader counted during the generation. They are asked at slightly different times while other work may go on, so
     * each count is a range.
     */
    record ProvenHelp(
            String node,
            String leader,
            String state,
            double share,
            String trouble,
            List<Integer> layers,
            List<Long> tokensByLeader,
            List<Long> tokensByHelper) {}

    /** One stage and its note. The hashes are null if it has noted nothing. */
    record ProvenStage(
            String node,
            List<Integer> layers,
            boolean loaded,
            long tokensIn,
            @Nullable String hashIn,
            long tokensOut,
            @Nullable String hashOut,
            String trouble) {}
}
