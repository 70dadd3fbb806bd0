package shoal.codec.wire;

import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Objects;
import shoal.codec.base.MalformedException;

/** The number of each frame on the wire, its record, the kind of stream it may stand on, and the largest payload it may have. */
public enum FrameType {
    HELLO(0x00, Frame.Hello.class, StreamKind.CONTROL, 8 * 1024),
    WELCOME(0x01, Frame.Welcome.class, StreamKind.CONTROL, 32 * 1024),
    /** Allowed on every kind of stream. */
    REFUSED(0x02, Frame.Refused.class, StreamKind.CONTROL, 2 * 1024),
    /** Allowed on {@link StreamKind#CONTROL} too, where the transport's acknowledgement is the answer. */
    PING(0x10, Frame.Ping.class, StreamKind.DHT, 0),
    PONG(0x11, Frame.Pong.class, StreamKind.DHT, 0),
    FIND_NODE(0x12, Frame.FindNode.class, StreamKind.DHT, 32),
    NODES(0x13, Frame.Nodes.class, StreamKind.DHT, 160 * 1024),
    FIND_PROVIDERS(0x14, Frame.FindProviders.class, StreamKind.DHT, 32),
    PROVIDERS(0x15, Frame.Providers.class, StreamKind.DHT, 512 * 1024),
    ADD_PROVIDER(0x16, Frame.AddProvider.class, StreamKind.DHT, 8 * 1024),
    PROVIDER_ADDED(0x17, Frame.ProviderAdded.class, StreamKind.DHT, 1),
    LIST_FILES(0x20, Frame.ListFiles.class, StreamKind.PIECES, 0),
    FILE_LIST(0x21, Frame.FileList.class, StreamKind.PIECES, 2 * 1024 * 1024),
    REQUEST_METADATA(0x22, Frame.RequestMetadata.class, StreamKind.PIECES, 32),
    METADATA(
            0x23,
            Frame.Metadata.class,
            StreamKind.PIECES,
            Frame.Metadata.MAX_INFO_BYTES + Frame.Metadata.MAX_PIECE_LAYER_BYTES + 16),
    FOLLOW(0x24, Frame.Follow.class, StreamKind.PIECES, 32),
    HOLDING(0x25, Frame.Holding.class, StreamKind.PIECES, Frame.Holding.MAX_BITFIELD_BYTES + 64),
    HAVE(0x26, Frame.Have.class, StreamKind.PIECES, 48),
    REQUEST_PIECE(0x27, Frame.RequestPiece.class, StreamKind.PIECES, 48),
    PIECE_DATA(0x28, Frame.PieceData.class, StreamKind.PIECES, Frame.PieceData.MAX_DATA_BYTES + 64),
    PIECE_REFUSED(0x29, Frame.PieceRefused.class, StreamKind.PIECES, 48),
    CANCEL_REQUEST(0x2a, Frame.CancelRequest.class, StreamKind.PIECES, 48),
    PLACED(0x2e, Frame.Placed.class, StreamKind.PIECES, 48),
    FOLLOWERS(0x2f, Frame.Followers.class, StreamKind.PIECES, 160 * 1024),
    TOKEN_BATCH(0x30, Frame.TokenBatch.class, StreamKind.STAGE, 64 * 1024),
    ACTIVATION(
            0x31,
            Frame.Activation.class,
            StreamKind.STAGE,
            Frame.Activation.HEADER_BYTES
                    + (26 + 4 * Slice.MAX_DRAFTED + 4 * Slice.MAX_SNAPSHOTS) * Slice.MAX_SLICES
                    + 2 * Frame.GenerationStarted.MAX_STAGES
                    + Frame.Activation.MAX_VALUES_BYTES),
    TOKENS_SAMPLED(0x32, Frame.TokensSampled.class, StreamKind.STAGE, 512 * 1024),
    STAGE_FAILED(0x33, Frame.StageFailed.class, StreamKind.STAGE, 4 * 1024),
    SEQUENCE_TOKENS(0x34, Frame.SequenceTokens.class, StreamKind.STAGE, 32 * 1024),
    OPEN_SEQUENCE(
            0x35, Frame.OpenSequence.class, StreamKind.STAGE, Sampling.MAX_GRAMMAR_BYTES + Sampling.MAX_OTHER_BYTES),
    REPLAY(0x36, Frame.Replay.class, StreamKind.STAGE, 32 * 1024),
    RELEASE(0x37, Frame.Release.class, StreamKind.STAGE, 16 * 1024),
    KEY_VALUES(0x38, Frame.KeyValues.class, StreamKind.STAGE, Frame.KeyValues.MAX_BYTES + 512),
    COPY_TO(0x39, Frame.CopyTo.class, StreamKind.STAGE, 4 * 1024),
    SNAPSHOT_PART(0x3a, Frame.SnapshotPart.class, StreamKind.STAGE, Frame.SnapshotPart.MAX_BYTES + 512),
    PICTURE_ROWS(0x3c, Frame.PictureRows.class, StreamKind.STAGE, Frame.PictureRows.MAX_BYTES + 32),
    EMBED(0x3d, Frame.Embed.class, StreamKind.STAGE, Frame.Activation.MAX_VALUES_BYTES + 512),
    EMBEDDED(0x3e, Frame.Embedded.class, StreamKind.STAGE, Frame.Activation.MAX_VALUES_BYTES + 16),
    EMBED_FAILED(0x3f, Frame.EmbedFailed.class, StreamKind.STAGE, 2 * 1024),
    BARRIER(0xd0, Frame.Barrier.class, StreamKind.STAGE, 32),
    EXPERT_WISH(0xd1, Frame.ExpertWish.class, StreamKind.STAGE, 65 * 1024),
    EXPERT_REPORT(0xd2, Frame.ExpertReport.class, StreamKind.STAGE, 132 * 1024),
    EXPORT_SPANS(0xd3, Frame.ExportSpans.class, StreamKind.STAGE, 48),
    COPY_SLICE(0xd4, Frame.CopySlice.class, StreamKind.STAGE, Frame.CopySlice.MAX_BYTES),
    SLICE_TAKEN(0xd5, Frame.SliceTaken.class, StreamKind.STAGE, 0),
    COMPUTING(0xd7, Frame.Computing.class, StreamKind.STAGE, 32),
    GENERATE(
            0x40,
            Frame.Generate.class,
            StreamKind.GENERATE,
            Frame.Generate.MAX_PROMPT_BYTES + Sampling.MAX_GRAMMAR_BYTES + Sampling.MAX_OTHER_BYTES),
    GENERATION_STARTED(0x41, Frame.GenerationStarted.class, StreamKind.GENERATE, 20 * 1024 * 1024),
    GENERATED_TOKEN(0x42, Frame.GeneratedToken.class, StreamKind.GENERATE, 32 * 1024),
    GENERATION_DONE(0x43, Frame.GenerationDone.class, StreamKind.GENERATE, 32 * 1024),
    ASK_PLAN(0x44, Frame.AskPlan.class, StreamKind.GENERATE, 4),
    PLAN(0x45, Frame.Plan.class, StreamKind.GENERATE, Frame.Plan.MAX_BYTES + 8),
    ASK_SAMPLING(0x46, Frame.AskSampling.class, StreamKind.GENERATE, 0),
    SAMPLING_DEFAULTS(0x47, Frame.SamplingDefaults.class, StreamKind.GENERATE, 512),
    ASK_WAITING(0x4a, Frame.AskWaiting.class, StreamKind.GENERATE, 0),
    WAITING(0x4b, Frame.Waiting.class, StreamKind.GENERATE, 2 * 1024),
    ASK_DUTY(0x4c, Frame.AskDuty.class, StreamKind.GENERATE, 32),
    ON_DUTY(0x4d, Frame.OnDuty.class, StreamKind.GENERATE, 2 * 1024),
    RESUME(0x4e, Frame.Resume.class, StreamKind.GENERATE, Frame.Resume.MAX_BYTES),
    TOKEN_CONTEXT(0x4f, Frame.TokenContext.class, StreamKind.GENERATE, 2 * 1024),
    BEAT(0x50, Frame.Beat.class, StreamKind.WATCH, 8),
    BEAT_BACK(0x51, Frame.BeatBack.class, StreamKind.WATCH, 16),
    RELIEVED(0x52, Frame.Relieved.class, StreamKind.WATCH, 4),
    REST(0x53, Frame.Rest.class, StreamKind.WATCH, 1),
    RESTED(0x54, Frame.Rested.class, StreamKind.WATCH, 2),
    ASK_LEASE(0x55, Frame.AskLease.class, StreamKind.WATCH, 128),
    LEASE(0x56, Frame.Lease.class, StreamKind.WATCH, 128),
    FOLLOW_JOURNAL(0x60, Frame.FollowJournal.class, StreamKind.JOURNAL, 32),
    JOURNAL_OPENED(0x61, Frame.JournalOpened.class, StreamKind.JOURNAL, 8),
    JOURNAL_PLACED(0x62, Frame.JournalPlaced.class, StreamKind.JOURNAL, 64 * 1024),
    JOURNAL_BEGUN(
            0x63,
            Frame.JournalBegun.class,
            StreamKind.JOURNAL,
            5 * Frame.Generate.MAX_PROMPT_BYTES + 2 * Sampling.MAX_GRAMMAR_BYTES + Sampling.MAX_OTHER_BYTES),
    JOURNAL_TOKEN(0x64, Frame.JournalToken.class, StreamKind.JOURNAL, 2 * 1024),
    JOURNAL_ENDED(0x65, Frame.JournalEnded.class, StreamKind.JOURNAL, 2 * 1024),
    JOURNAL_HEARD(0x66, Frame.JournalHeard.class, StreamKind.JOURNAL, 8),
    DOOR_ASK(0x70, Frame.DoorAsk.class, StreamKind.DOOR, Frame.DoorAsk.MAX_BODY_BYTES + 16 * 1024),
    DOOR_HEAD(0x71, Frame.DoorHead.class, StreamKind.DOOR, 2 * 1024),
    DOOR_BYTES(0x72, Frame.DoorBytes.class, StreamKind.DOOR, Frame.DoorBytes.MAX_BYTES),
    DOOR_TRACE(0x73, Frame.DoorTrace.class, StreamKind.DOOR, 32),
    DOOR_MESSAGE(0x74, Frame.DoorMessage.class, StreamKind.DOOR, Frame.DoorMessage.MAX_BYTES),
    ENVELOPE(0xa0, Frame.Envelope.class, StreamKind.COMMAND, Frame.Envelope.MAX_BYTES + 8),
    REDEEM(0xa1, Frame.Redeem.class, StreamKind.MEMBERS, 4 * 1024),
    ADMITTED(0xa2, Frame.Admitted.class, StreamKind.MEMBERS, Frame.RosterNews.MAX_BYTES + 2048),
    ROSTER(0xa3, Frame.RosterNews.class, StreamKind.MEMBERS, Frame.RosterNews.MAX_BYTES + 16),
    ORDER(0xa4, Frame.Order.class, StreamKind.MEMBERS, Frame.Order.MAX_BYTES + 8),
    RESIDENCY(0xa9, Frame.Residency.class, StreamKind.MEMBERS, Frame.Residency.MAX_BYTES),
    MODELS(0xa8, Frame.Models.class, StreamKind.MODELS, Frame.Models.MAX_BYTES + 48),
    DELIVERY(0xaa, Frame.Delivery.class, StreamKind.MODELS, Frame.Delivery.MAX_BYTES),
    RECORDS(0xac, Frame.Records.class, StreamKind.MEMBERS, Frame.Records.MAX_BYTES),

    WORK(0xab, Frame.Work.class, StreamKind.WORK, 1),
    AUDIT(0xd8, Frame.Audit.class, StreamKind.AUDIT, Frame.Audit.MAX_BYTES),
    WANT_RECEIPT(0xd9, Frame.WantReceipt.class, StreamKind.GENERATE, 0),
    RECEIPT(0xda, Frame.Receipt.class, StreamKind.GENERATE, Frame.Receipt.MAX_BYTES + 8),

    DIAL_BACK(0x80, Frame.DialBack.class, StreamKind.REACH, 512),
    DIALED_BACK(0x81, Frame.DialedBack.class, StreamKind.REACH, 2 * 1024),

    RELAY_REGISTER(0xb0, Frame.RelayRegister.class, StreamKind.RELAY, 32),
    RELAY_REGISTERED(0xb1, Frame.RelayRegistered.class, StreamKind.RELAY, 40),
    RELAY_CHECK(0xb2, Frame.RelayCheck.class, StreamKind.RELAY, 9),
    RELAY_CHECKING(0xb3, Frame.RelayChecking.class, StreamKind.RELAY, 2),
    RELAY_CHECKED(0xb4, Frame.RelayChecked.class, StreamKind.RELAY, 512),
    PATH_OFFER(0xb8, Frame.PathOffer.class, StreamKind.CONTROL, 8 * 1024),
    PUNCH_AT(0xb9, Frame.PunchAt.class, StreamKind.CONTROL, 8),

    FOLLOW_EXPERTS(0xc0, Frame.FollowExperts.class, StreamKind.EXPERTS, 40),
    EXPERTS_HELD(0xc1, Frame.ExpertsHeld.class, StreamKind.EXPERTS, 2 * Frame.ExpertsHeld.MAX_BITS_BYTES + 2 * 1024),
    REQUEST_EXPERT(0xc2, Frame.RequestExpert.class, StreamKind.EXPERTS, 48),
    EXPERT_DATA(0xc3, Frame.ExpertData.class, StreamKind.EXPERTS, Frame.ExpertData.MAX_BYTES + 1),
    RUN_EXPERT(0xc4, Frame.RunExpert.class, StreamKind.EXPERTS, Frame.RunExpert.MAX_BYTES + 24),
    EXPERT_RESULT(0xc5, Frame.ExpertResult.class, StreamKind.EXPERTS, Frame.RunExpert.MAX_BYTES + 8),

    ASK_WAKE_OFFER(0xe0, Frame.AskWakeOffer.class, StreamKind.WAKE, 0),
    WAKE_OFFER(0xe1, Frame.WakeOffer.class, StreamKind.WAKE, 16),
    WAKE_NEIGHBOUR(0xe2, Frame.WakeNeighbour.class, StreamKind.WAKE, 16),
    WAKE_DONE(0xe3, Frame.WakeDone.class, StreamKind.WAKE, 1),
    NEED_NODES(0xe4, Frame.NeedNodes.class, StreamKind.WAKE, 0),
    WAKING_NODES(0xe5, Frame.WakingNodes.class, StreamKind.WAKE, 2 * 1024),

    PREFIX(0xf0, Frame.Prefix.class, StreamKind.PREFIX, Frame.Prefix.MAX_BYTES),
    PREFILL(0xf1, Frame.Prefill.class, StreamKind.PREFILL, Frame.Prefill.MAX_BYTES),
    GROUP(0xf8, Frame.Group.class, StreamKind.GROUP, Frame.Group.MAX_BYTES),

    ENCODE_PICTURE(0x90, Frame.EncodePicture.class, StreamKind.PICTURE, Frame.EncodePicture.MAX_BYTES + 512),
    PICTURE_VECTORS(0x91, Frame.PictureVectors.class, StreamKind.PICTURE, Frame.PictureVectors.MAX_BYTES);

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
