package shoal.core.serving;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.SamplingState;
import shoal.core.scheduling.KvConnector;
import shoal.core.scheduling.SchedulerRequest;

/** The state of one request in the {@link Engine}. */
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

    /** How often other machines may take over during one answer. */
    private static final int MAX_RECOVERIES = 100;

    final Request request;
    final Set<RequestFeature> features;
    Status status = Status.AWAITING_IMAGES;
    boolean accepted;
    boolean started;
    /** Null while it has no session. */
    @Nullable ModelReplica replica;
    /** How often it has moved to another pipeline for speed, or its pages were sent ahead for that. */
    int moves;
    /** What it has computed before a move is no hit of a cache, and its user pays for it. */
    int mostCached = Integer.MAX_VALUE;
    /** Its pages are not looked up for a move before this time. */
    long staysUntilNanos = Long.MIN_VALUE;
    /** Whether its user's cache was cleared while it ran. */
    boolean isForgotten;

    /** Under which the stages know it; 0 while it has none. */
    long session;

    /** The pipeline that it last ran through. */
    Pipeline through;

    Provenance provenance;
    int recoveries;

    /** The tokens that have left for the client, including those that still wait for the standbys. */
    final List<ChosenToken> released;

    /** How many of its events wait for the standbys. */
    int unreplicated;

    /** Whether its prompt goes to the nodes' disks. */
    boolean keepsPrefix;

    /**
     * What the disks were last asked to keep. Only the directory knows what they have.
     *
     * @param layout {@link ActivePipeline#layout} if that was the whole prompt, and otherwise 0
     */
    record Keep(int positions, long nanos, int layout) {}

    @Nullable Keep keep;

    /** The last wait for which a restore was begun. */
    KvConnector.@Nullable Wait awaited;

    /** Whether the stages may hold pages of it before its first micro-batch. */
    boolean wasRestored;

    final PrefillTimeEstimator pace = new PrefillTimeEstimator();

    @Nullable String journalId;

    @Nullable ImageRows images;

    @Nullable AuditTrail audit;

    RequestState(Request request, Set<RequestFeature> features, Pipeline through) {
        this.request = request;
        this.features = features;
        this.through = through;
        provenance = request.progress().provenance();
        recoveries = request.progress().recoveries();
        released = new ArrayList<>(request.progress().tokens());
    }

    long id() {
        return request.id();
    }

    /** Whether its pages may go to a disk. */
    boolean mayBeWritten() {
        return has(RequestFeature.DISK_PREFIXES) && !has(RequestFeature.UNSTORED) && !isForgotten;
    }

    boolean has(RequestFeature feature) {
        return features.contains(feature);
    }

    /** Whether its end is decided. */
    boolean isOver() {
        return status.compareTo(Status.REPLICATING) >= 0;
    }

    /** Only the primary's stages keep transcripts, and take texts to embed. */
    boolean mayLeavePrimary() {
        return audit == null && !request.embeds() && request.audience() != Request.Audience.INTERNAL;
    }

    /** The tokens after which a new session goes on. */
    List<ChosenToken> answer() {
        return audit == null ? released : audit.answer();
    }

    /** Of the prompt and the released tokens. */
    int length() {
        return request.prompt().size() + released.size();
    }

    /** The length that its client allows. */
    long mostLength() {
        return (long) request.prompt().size() + request.maxTokens();
    }

    /** What a scheduler needs to go on with it. */
    SchedulerRequest sequence(long under, EngineSettings settings) {
        List<ChosenToken> answer = answer();
        return new SchedulerRequest(
                under,
                Stream.concat(request.prompt().stream(), answer.stream().map(ChosenToken::id))
                        .toList(),
                request.prompt().size(),
                answer.isEmpty() ? SamplingState.START : answer.getLast().state(),
                request.maxTokens(),
                settings.endTokens(),
                request.sampling(),
                request.audience() == Request.Audience.INTERNAL ? 0 : MAX_RECOVERIES,
                request.user(),
                has(RequestFeature.PROMPT_SCORES) && (audit == null ? answer.isEmpty() : audit.wantsScores()),
                settings.drafting() && has(RequestFeature.DRAFTS),
                request.images());
    }
}
