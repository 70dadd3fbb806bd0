package shoal.codec.wire;

import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Objects;
import shoal.codec.base.MalformedException;

/** The number of each frame on the wire, its record, the kind of stream it may stand on, and the largest payload it may have. */
public enum FrameType {
    HELLO(0x00, ConnectionFrame.Hello.class, StreamKind.CONTROL, 8 * 1024),
    WELCOME(0x01, ConnectionFrame.Welcome.class, StreamKind.CONTROL, 32 * 1024),
    /** Allowed on every kind of stream. */
    REFUSED(0x02, ConnectionFrame.Refused.class, StreamKind.CONTROL, 2 * 1024),
    /** Allowed on {@link StreamKind#CONTROL} too, where the transport's acknowledgement is the answer. */
    PING(0x10, DhtFrame.Ping.class, StreamKind.DHT, 0),
    PONG(0x11, DhtFrame.Pong.class, StreamKind.DHT, 0),
    FIND_NODE(0x12, DhtFrame.FindNode.class, StreamKind.DHT, 32),
    NODES(0x13, DhtFrame.Nodes.class, StreamKind.DHT, 160 * 1024),
    FIND_PROVIDERS(0x14, DhtFrame.FindProviders.class, StreamKind.DHT, 32),
    PROVIDERS(0x15, DhtFrame.Providers.class, StreamKind.DHT, 512 * 1024),
    ADD_PROVIDER(0x16, DhtFrame.AddProvider.class, StreamKind.DHT, 8 * 1024),
    PROVIDER_ADDED(0x17, DhtFrame.ProviderAdded.class, StreamKind.DHT, 1),
    LIST_FILES(0x20, PieceFrame.ListFiles.class, StreamKind.PIECES, 0),
    FILE_LIST(0x21, PieceFrame.FileList.class, StreamKind.PIECES, 2 * 1024 * 1024),
    REQUEST_METADATA(0x22, PieceFrame.RequestMetadata.class, StreamKind.PIECES, 32),
    METADATA(
            0x23,
            PieceFrame.Metadata.class,
            StreamKind.PIECES,
            PieceFrame.Metadata.MAX_INFO_BYTES + PieceFrame.Metadata.MAX_PIECE_LAYER_BYTES + 16),
    FOLLOW(0x24, PieceFrame.Follow.class, StreamKind.PIECES, 32),
    HOLDING(0x25, PieceFrame.Holding.class, StreamKind.PIECES, PieceFrame.Holding.MAX_BITFIELD_BYTES + 64),
    HAVE(0x26, PieceFrame.Have.class, StreamKind.PIECES, 48),
    REQUEST_PIECE(0x27, PieceFrame.RequestPiece.class, StreamKind.PIECES, 48),
    PIECE_DATA(0x28, PieceFrame.PieceData.class, StreamKind.PIECES, PieceFrame.PieceData.MAX_DATA_BYTES + 64),
    PIECE_REFUSED(0x29, PieceFrame.PieceRefused.class, StreamKind.PIECES, 48),
    CANCEL_REQUEST(0x2a, PieceFrame.CancelRequest.class, StreamKind.PIECES, 48),
    PLACED(0x2e, PieceFrame.Placed.class, StreamKind.PIECES, 48),
    FOLLOWERS(0x2f, PieceFrame.Followers.class, StreamKind.PIECES, 160 * 1024),
    TOKEN_BATCH(0x30, BatchFrame.TokenBatch.class, StreamKind.STAGE, 64 * 1024),
    ACTIVATION(
            0x31,
            BatchFrame.Activation.class,
            StreamKind.STAGE,
            BatchFrame.Activation.HEADER_BYTES
                    + (26 + 4 * Slice.MAX_DRAFTED + 4 * Slice.MAX_SNAPSHOTS) * Slice.MAX_SLICES
                    + 2 * GenerationFrame.GenerationStarted.MAX_STAGES
                    + BatchFrame.Activation.MAX_VALUES_BYTES),
    TOKENS_SAMPLED(0x32, BatchFrame.TokensSampled.class, StreamKind.STAGE, 512 * 1024),
    STAGE_FAILED(0x33, BatchFrame.StageFailed.class, StreamKind.STAGE, 4 * 1024),
    SEQUENCE_TOKENS(0x34, BatchFrame.SequenceTokens.class, StreamKind.STAGE, 32 * 1024),
    OPEN_SEQUENCE(
            0x35,
            BatchFrame.OpenSequence.class,
            StreamKind.STAGE,
            Sampling.MAX_GRAMMAR_BYTES + Sampling.MAX_OTHER_BYTES),
    REPLAY(0x36, BatchFrame.Replay.class, StreamKind.STAGE, 32 * 1024),
    RELEASE(0x37, BatchFrame.Release.class, StreamKind.STAGE, 16 * 1024),
    KEY_VALUES(0x38, KvCacheFrame.KeyValues.class, StreamKind.STAGE, KvCacheFrame.KeyValues.MAX_BYTES + 512),
    COPY_TO(0x39, KvCacheFrame.CopyTo.class, StreamKind.STAGE, 4 * 1024),
    SNAPSHOT_PART(0x3a, KvCacheFrame.SnapshotPart.class, StreamKind.STAGE, KvCacheFrame.SnapshotPart.MAX_BYTES + 512),
    PICTURE_ROWS(0x3c, EmbeddingFrame.PictureRows.class, StreamKind.STAGE, EmbeddingFrame.PictureRows.MAX_BYTES + 32),
    EMBED(0x3d, EmbeddingFrame.Embed.class, StreamKind.STAGE, BatchFrame.Activation.MAX_VALUES_BYTES + 512),
    EMBEDDED(0x3e, EmbeddingFrame.Embedded.class, StreamKind.STAGE, BatchFrame.Activation.MAX_VALUES_BYTES + 16),
    EMBED_FAILED(0x3f, EmbeddingFrame.EmbedFailed.class, StreamKind.STAGE, 2 * 1024),
    BARRIER(0xd0, BatchFrame.Barrier.class, StreamKind.STAGE, 32),
    EXPERT_WISH(0xd1, ExpertFrame.ExpertWish.class, StreamKind.STAGE, 65 * 1024),
    EXPERT_REPORT(0xd2, ExpertFrame.ExpertReport.class, StreamKind.STAGE, 132 * 1024),
    EXPORT_SPANS(0xd3, BatchFrame.ExportSpans.class, StreamKind.STAGE, 48),
    COPY_SLICE(0xd4, KvCacheFrame.CopySlice.class, StreamKind.STAGE, KvCacheFrame.CopySlice.MAX_BYTES),
    SLICE_TAKEN(0xd5, KvCacheFrame.SliceTaken.class, StreamKind.STAGE, 0),
    COMPUTING(0xd7, BatchFrame.Computing.class, StreamKind.STAGE, 32),
    GENERATE(
            0x40,
            GenerationFrame.Generate.class,
            StreamKind.GENERATE,
            GenerationFrame.Generate.MAX_PROMPT_BYTES + Sampling.MAX_GRAMMAR_BYTES + Sampling.MAX_OTHER_BYTES),
    GENERATION_STARTED(0x41, GenerationFrame.GenerationStarted.class, StreamKind.GENERATE, 20 * 1024 * 1024),
    GENERATED_TOKEN(0x42, GenerationFrame.GeneratedToken.class, StreamKind.GENERATE, 32 * 1024),
    GENERATION_DONE(0x43, GenerationFrame.GenerationDone.class, StreamKind.GENERATE, 32 * 1024),
    ASK_PLAN(0x44, GenerationFrame.AskPlan.class, StreamKind.GENERATE, 4),
    PLAN(0x45, GenerationFrame.Plan.class, StreamKind.GENERATE, GenerationFrame.Plan.MAX_BYTES + 8),
    ASK_SAMPLING(0x46, GenerationFrame.AskSampling.class, StreamKind.GENERATE, 0),
    SAMPLING_DEFAULTS(0x47, GenerationFrame.SamplingDefaults.class, StreamKind.GENERATE, 512),
    ASK_WAITING(0x4a, GenerationFrame.AskWaiting.class, StreamKind.GENERATE, 0),
    WAITING(0x4b, GenerationFrame.Waiting.class, StreamKind.GENERATE, 2 * 1024),
    ASK_STATE(0x4c, GenerationFrame.AskState.class, StreamKind.GENERATE, 32),
    STATE_REPORT(0x4d, GenerationFrame.StateReport.class, StreamKind.GENERATE, 2 * 1024),
    RESUME(0x4e, GenerationFrame.Resume.class, StreamKind.GENERATE, GenerationFrame.Resume.MAX_BYTES),
    TOKEN_CONTEXT(0x4f, GenerationFrame.TokenContext.class, StreamKind.GENERATE, 2 * 1024),
    BEAT(0x50, LivenessFrame.Beat.class, StreamKind.WATCH, 8),
    BEAT_BACK(0x51, LivenessFrame.BeatBack.class, StreamKind.WATCH, 16),
    RELIEVED(0x52, LivenessFrame.Relieved.class, StreamKind.WATCH, 4),
    REST(0x53, LivenessFrame.Rest.class, StreamKind.WATCH, 1),
    RESTED(0x54, LivenessFrame.Rested.class, StreamKind.WATCH, 2),
    ASK_LEASE(0x55, LivenessFrame.AskLease.class, StreamKind.WATCH, 128),
    LEASE(0x56, LivenessFrame.Lease.class, StreamKind.WATCH, 128),
    FOLLOW_JOURNAL(0x60, JournalFrame.FollowJournal.class, StreamKind.JOURNAL, 32),
    JOURNAL_OPENED(0x61, JournalFrame.JournalOpened.class, StreamKind.JOURNAL, 8),
    JOURNAL_PLACED(0x62, JournalFrame.JournalPlaced.class, StreamKind.JOURNAL, 64 * 1024),
    JOURNAL_BEGUN(
            0x63,
            JournalFrame.JournalBegun.class,
            StreamKind.JOURNAL,
            5 * GenerationFrame.Generate.MAX_PROMPT_BYTES + 2 * Sampling.MAX_GRAMMAR_BYTES + Sampling.MAX_OTHER_BYTES),
    JOURNAL_TOKEN(0x64, JournalFrame.JournalToken.class, StreamKind.JOURNAL, 2 * 1024),
    JOURNAL_ENDED(0x65, JournalFrame.JournalEnded.class, StreamKind.JOURNAL, 2 * 1024),
    JOURNAL_HEARD(0x66, JournalFrame.JournalHeard.class, StreamKind.JOURNAL, 8),
    PROXY_ASK(0x70, ProxyFrame.ProxiedAsk.class, StreamKind.PROXY, ProxyFrame.ProxiedAsk.MAX_BODY_BYTES + 16 * 1024),
    PROXY_HEAD(0x71, ProxyFrame.ProxiedHead.class, StreamKind.PROXY, 2 * 1024),
    PROXY_BYTES(0x72, ProxyFrame.ProxiedBytes.class, StreamKind.PROXY, ProxyFrame.ProxiedBytes.MAX_BYTES),
    PROXY_TRACE(0x73, ProxyFrame.ProxiedTrace.class, StreamKind.PROXY, 32),
    PROXY_MESSAGE(0x74, ProxyFrame.ProxiedMessage.class, StreamKind.PROXY, ProxyFrame.ProxiedMessage.MAX_BYTES),
    ENVELOPE(0xa0, MembershipFrame.Envelope.class, StreamKind.COMMAND, MembershipFrame.Envelope.MAX_BYTES + 8),
    REDEEM(0xa1, MembershipFrame.Redeem.class, StreamKind.MEMBERS, 4 * 1024),
    ADMITTED(0xa2, MembershipFrame.Admitted.class, StreamKind.MEMBERS, MembershipFrame.RosterNews.MAX_BYTES + 2048),
    ROSTER(0xa3, MembershipFrame.RosterNews.class, StreamKind.MEMBERS, MembershipFrame.RosterNews.MAX_BYTES + 16),
    ORDER(0xa4, MembershipFrame.Order.class, StreamKind.MEMBERS, MembershipFrame.Order.MAX_BYTES + 8),
    MODEL_REPORT(0xa9, MembershipFrame.ModelReport.class, StreamKind.MEMBERS, MembershipFrame.ModelReport.MAX_BYTES),
    MODELS(0xa8, MembershipFrame.Models.class, StreamKind.MODELS, MembershipFrame.Models.MAX_BYTES + 48),
    DELIVERY(0xaa, MembershipFrame.Delivery.class, StreamKind.MODELS, MembershipFrame.Delivery.MAX_BYTES),
    RECORDS(0xac, MembershipFrame.Records.class, StreamKind.MEMBERS, MembershipFrame.Records.MAX_BYTES),

    WORK(0xab, PieceFrame.Work.class, StreamKind.WORK, 1),
    AUDIT(0xd8, BatchFrame.Audit.class, StreamKind.AUDIT, BatchFrame.Audit.MAX_BYTES),
    WANT_RECEIPT(0xd9, GenerationFrame.WantReceipt.class, StreamKind.GENERATE, 0),
    RECEIPT(0xda, GenerationFrame.Receipt.class, StreamKind.GENERATE, GenerationFrame.Receipt.MAX_BYTES + 8),

    DIAL_BACK(0x80, ConnectionFrame.DialBack.class, StreamKind.REACH, 512),
    DIALED_BACK(0x81, ConnectionFrame.DialedBack.class, StreamKind.REACH, 2 * 1024),

    RELAY_REGISTER(0xb0, ConnectionFrame.RelayRegister.class, StreamKind.RELAY, 32),
    RELAY_REGISTERED(0xb1, ConnectionFrame.RelayRegistered.class, StreamKind.RELAY, 40),
    RELAY_CHECK(0xb2, ConnectionFrame.RelayCheck.class, StreamKind.RELAY, 9),
    RELAY_CHECKING(0xb3, ConnectionFrame.RelayChecking.class, StreamKind.RELAY, 2),
    RELAY_CHECKED(0xb4, ConnectionFrame.RelayChecked.class, StreamKind.RELAY, 512),
    PATH_OFFER(0xb8, ConnectionFrame.PathOffer.class, StreamKind.CONTROL, 8 * 1024),
    PUNCH_AT(0xb9, ConnectionFrame.PunchAt.class, StreamKind.CONTROL, 8),

    FOLLOW_EXPERTS(0xc0, ExpertFrame.FollowExperts.class, StreamKind.EXPERTS, 40),
    EXPERTS_HELD(
            0xc1,
            ExpertFrame.ExpertsHeld.class,
            StreamKind.EXPERTS,
            2 * ExpertFrame.ExpertsHeld.MAX_BITS_BYTES + 2 * 1024),
    REQUEST_EXPERT(0xc2, ExpertFrame.RequestExpert.class, StreamKind.EXPERTS, 48),
    EXPERT_DATA(0xc3, ExpertFrame.ExpertData.class, StreamKind.EXPERTS, ExpertFrame.ExpertData.MAX_BYTES + 1),
    RUN_EXPERT(0xc4, ExpertFrame.RunExpert.class, StreamKind.EXPERTS, ExpertFrame.RunExpert.MAX_BYTES + 24),
    EXPERT_RESULT(0xc5, ExpertFrame.ExpertResult.class, StreamKind.EXPERTS, ExpertFrame.RunExpert.MAX_BYTES + 8),

    ASK_WAKE_OFFER(0xe0, LivenessFrame.AskWakeOffer.class, StreamKind.WAKE, 0),
    WAKE_OFFER(0xe1, LivenessFrame.WakeOffer.class, StreamKind.WAKE, 16),
    WAKE_NEIGHBOUR(0xe2, LivenessFrame.WakeNeighbour.class, StreamKind.WAKE, 16),
    WAKE_DONE(0xe3, LivenessFrame.WakeDone.class, StreamKind.WAKE, 1),
    NEED_NODES(0xe4, LivenessFrame.NeedNodes.class, StreamKind.WAKE, 0),
    WAKING_NODES(0xe5, LivenessFrame.WakingNodes.class, StreamKind.WAKE, 2 * 1024),

    PREFIX(0xf0, KvCacheFrame.Prefix.class, StreamKind.PREFIX, KvCacheFrame.Prefix.MAX_BYTES),
    PREFILL(0xf1, KvCacheFrame.Prefill.class, StreamKind.PREFILL, KvCacheFrame.Prefill.MAX_BYTES),
    GROUP(0xf8, BatchFrame.Group.class, StreamKind.GROUP, BatchFrame.Group.MAX_BYTES),

    ENCODE_PICTURE(
            0x90, EmbeddingFrame.EncodePicture.class, StreamKind.PICTURE, EmbeddingFrame.EncodePicture.MAX_BYTES + 512),
    PICTURE_VECTORS(
            0x91, EmbeddingFrame.PictureVectors.class, StreamKind.PICTURE, EmbeddingFrame.PictureVectors.MAX_BYTES);

    private static final FrameType[] BY_NUMBER = new FrameType[0x100];
    private static final Map<Class<?>, FrameType> BY_RECORD = new IdentityHashMap<>();

    static {
        for (FrameType type : values()) {
            BY_NUMBER[type.number] = type;
            BY_RECORD.put(type.record, type);
        }
    }

    private final int number;
    private final Class<? extends Frame> record;
    private final StreamKind kind;
    private final int maxPayloadBytes;

    FrameType(int number, Class<? extends Frame> record, StreamKind kind, int maxPayloadBytes) {
        this.number = number;
        this.record = record;
        this.kind = kind;
        this.maxPayloadBytes = maxPayloadBytes;
    }

    public int number() {
        return number;
    }

    public int maxPayloadBytes() {
        return maxPayloadBytes;
    }

    /** Whether this frame may stand on a stream of that kind. */
    public boolean isAllowedOn(StreamKind stream) {
        boolean pushed = stream == StreamKind.PUSH
                && switch (this) {
                    case METADATA, HOLDING, PIECE_DATA, HAVE, PIECE_REFUSED, FILE_LIST -> true;
                    default -> false;
                };
        boolean keepsAlive = this == PING && stream == StreamKind.CONTROL;
        boolean steersBackups = this == PREFIX && stream == StreamKind.STAGE;
        return kind == stream || steersBackups || pushed || keepsAlive || this == REFUSED;
    }

    static FrameType of(Frame frame) {
        return Objects.requireNonNull(BY_RECORD.get(frame.getClass()), "a frame's record needs a row here");
    }

    /** @throws MalformedException for a number that no frame has */
    public static FrameType ofNumber(long number) {
        if (number < 0 || number >= BY_NUMBER.length || BY_NUMBER[(int) number] == null) {
            throw new MalformedException("frame type 0x" + Long.toHexString(number) + " is unknown");
        }
        return BY_NUMBER[(int) number];
    }
}
