package shoal.codec.serving;

import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.internal.pipeline.KvConnector;
import shoal.codec.wire.Provenance;

/** One row of the {@link Engine}'s table. */
final class RequestState {
    /** docs/ARCHITECTURE.md draws these. */
    enum Status {
        AWAITING_IMAGES,
        /** The stages are told to keep transcripts: before the first token, and before each redo. */
        AWAITING_AUDIT,
        QUEUED,
        /** It is admitted, and waits for pages from the nodes' disks. */
        RESTORING_PREFIX,
        RUNNING,
        /** Nothing is generated any more, and the last checkpoint is still to pass. */
        CHECKING,
        /** Its end waits for the standbys. */
        REPLICATING,
        DONE
    }

    final Request request;
    final Set<RequestFeature> features;
    Status status = Status.AWAITING_IMAGES;
    boolean accepted;

    /** Under which the stages know it; 0 while it has none. */
    long session;

    /** The pipeline that it last ran through. */
    Pipeline through;

    Provenance provenance;
    int recoveries;

    /** How many tokens have left for the client, including those that still wait for the standbys. */
    int released;

    /** How many of its events wait for the standbys. */
    int unreplicated;

    /** Whether its prompt goes to the nodes' disks. */
    boolean keepsPrefix;

    /**
     * What the disks were last asked to keep. Only the directory knows what they have.
     *
     * @param layout {@link Stages#layout} if that was the whole prompt, and otherwise 0
     */
    record Keep(int positions, long nanos, int layout) {}

    @Nullable Keep keep;

    /** The last wait for which a restore was begun. */
    KvConnector.@Nullable Wait awaited;

    /** Whether the stages may hold pages of it before its first micro-batch. */
    boolean wasRestored;

    final PromptPace pace = new PromptPace();

    @Nullable String journalId;

    @Nullable ImageRows images;

    @Nullable AuditTrail audit;

    RequestState(Request request, Set<RequestFeature> features, Pipeline through) {
        this.request = request;
        this.features = features;
        this.through = through;
        provenance = request.progress().provenance();
        recoveries = request.progress().recoveries();
        released = request.progress().tokens().size();
    }

    long id() {
        return request.id();
    }

    boolean has(RequestFeature feature) {
        return features.contains(feature);
    }

    /** Whether its end is decided. */
    boolean isOver() {
        return status.compareTo(Status.REPLICATING) >= 0;
    }
}
