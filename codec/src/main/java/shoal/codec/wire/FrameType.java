package shoal.codec.wire;

import shoal.codec.base.MalformedException;

/** The number of each frame on the wire, the kind of stream it may stand on, and the largest payload it may have. */
public enum FrameType {
    HELLO(0x00, StreamKind.CONTROL, 8 * 1024),
    WELCOME(0x01, StreamKind.CONTROL, 32 * 1024),
    /** Allowed on every kind of stream. */
    REFUSED(0x02, StreamKind.CONTROL, 2 * 1024),
    /** Allowed on {@link StreamKind#CONTROL} too, where the transport's acknowledgement is the answer. */
    PING(0x10, StreamKind.DHT, 0),
    PONG(0x11, StreamKind.DHT, 0),
    FIND_NODE(0x12, StreamKind.DHT, 32),
    NODES(0x13, StreamKind.DHT, 160 * 1024),
    FIND_PROVIDERS(0x14, StreamKind.DHT, 32),
    PROVIDERS(0x15, StreamKind.DHT, 512 * 1024),
    ADD_PROVIDER(0x16, StreamKind.DHT, 8 * 1024),
    PROVIDER_ADDED(0x17, StreamKind.DHT, 1),
    LIST_FILES(0x20, StreamKind.PIECES, 0),
    FILE_LIST(0x21, StreamKind.PIECES, 2 * 1024 * 1024),
    REQUEST_METADATA(0x22, StreamKind.PIECES, 32),
    METADATA(0x23, StreamKind.PIECES, Frame.Metadata.MAX_INFO_BYTES + Frame.Metadata.MAX_PIECE_LAYER_BYTES + 16),
    FOLLOW(0x24, StreamKind.PIECES, 32),
    HOLDING(0x25, StreamKind.PIECES, Frame.Holding.MAX_BITFIELD_BYTES + 64),
    HAVE(0x26, StreamKind.PIECES, 48),
    REQUEST_PIECE(0x27, StreamKind.PIECES, 48),
    PIECE_DATA(0x28, StreamKind.PIECES, Frame.PieceData.MAX_DATA_BYTES + 64),
    PIECE_REFUSED(0x29, StreamKind.PIECES, 48),
    CANCEL_REQUEST(0x2a, StreamKind.PIECES, 48),
    PLACED(0x2e, StreamKind.PIECES, 48),
    FOLLOWERS(0x2f, StreamKind.PIECES, 160 * 1024),
    TOKEN_BATCH(0x30, StreamKind.STAGE, 64 * 1024),
    ACTIVATION(
            0x31,
            StreamKind.STAGE,
            Frame.Activation.HEADER_BYTES
                    + (26 + 4 * Slice.MAX_DRAFTED + 4 * Slice.MAX_SNAPSHOTS) * Slice.MAX_SLICES
                    + 2 * Frame.GenerationStarted.MAX_STAGES
                    + Frame.Activation.MAX_VALUES_BYTES),
    TOKENS_SAMPLED(0x32, StreamKind.STAGE, 512 * 1024),
    STAGE_FAILED(0x33, StreamKind.STAGE, 4 * 1024),
    SEQUENCE_TOKENS(0x34, StreamKind.STAGE, 32 * 1024),
    OPEN_SEQUENCE(0x35, StreamKind.STAGE, Sampling.MAX_GRAMMAR_BYTES + Sampling.MAX_OTHER_BYTES),
    REPLAY(0x36, StreamKind.STAGE, 32 * 1024),
    RELEASE(0x37, StreamKind.STAGE, 16 * 1024),
    KEY_VALUES(0x38, StreamKind.STAGE, Frame.KeyValues.MAX_BYTES + 512),
    COPY_TO(0x39, StreamKind.STAGE, 4 * 1024),
    SNAPSHOT_PART(0x3a, StreamKind.STAGE, Frame.SnapshotPart.MAX_BYTES + 512),
    PICTURE_ROWS(0x3c, StreamKind.STAGE, Frame.PictureRows.MAX_BYTES + 32),
    EMBED(0x3d, StreamKind.STAGE, Frame.Activation.MAX_VALUES_BYTES + 512),
    EMBEDDED(0x3e, StreamKind.STAGE, Frame.Activation.MAX_VALUES_BYTES + 16),
    EMBED_FAILED(0x3f, StreamKind.STAGE, 2 * 1024),
    BARRIER(0xd0, StreamKind.STAGE, 32),
    EXPERT_WISH(0xd1, StreamKind.STAGE, 65 * 1024),
    EXPERT_REPORT(0xd2, StreamKind.STAGE, 132 * 1024),
    EXPORT_SPANS(0xd3, StreamKind.STAGE, 48),
    GENERATE(
            0x40,
            StreamKind.GENERATE,
            Frame.Generate.MAX_PROMPT_BYTES + Sampling.MAX_GRAMMAR_BYTES + Sampling.MAX_OTHER_BYTES),
    GENERATION_STARTED(0x41, StreamKind.GENERATE, 20 * 1024 * 1024),
    GENERATED_TOKEN(0x42, StreamKind.GENERATE, 32 * 1024),
    GENERATION_DONE(0x43, StreamKind.GENERATE, 32 * 1024),
    ASK_PLAN(0x44, StreamKind.GENERATE, 4),
    PLAN(0x45, StreamKind.GENERATE, Frame.Plan.MAX_BYTES + 8),
    ASK_SAMPLING(0x46, StreamKind.GENERATE, 0),
    SAMPLING_DEFAULTS(0x47, StreamKind.GENERATE, 512),
    ASK_WAITING(0x4a, StreamKind.GENERATE, 0),
    WAITING(0x4b, StreamKind.GENERATE, 2 * 1024),
    BEAT(0x50, StreamKind.WATCH, 8),
    BEAT_BACK(0x51, StreamKind.WATCH, 16),
    RELIEVED(0x52, StreamKind.WATCH, 4),
    REST(0x53, StreamKind.WATCH, 1),
    RESTED(0x54, StreamKind.WATCH, 2),
    FOLLOW_JOURNAL(0x60, StreamKind.JOURNAL, 32),
    JOURNAL_OPENED(0x61, StreamKind.JOURNAL, 8),
    JOURNAL_PLACED(0x62, StreamKind.JOURNAL, 64 * 1024),
    JOURNAL_BEGUN(
            0x63,
            StreamKind.JOURNAL,
            5 * Frame.Generate.MAX_PROMPT_BYTES + Sampling.MAX_GRAMMAR_BYTES + Sampling.MAX_OTHER_BYTES),
    JOURNAL_TOKEN(0x64, StreamKind.JOURNAL, 2 * 1024),
    JOURNAL_ENDED(0x65, StreamKind.JOURNAL, 2 * 1024),
    JOURNAL_HEARD(0x66, StreamKind.JOURNAL, 8),
    DOOR_ASK(0x70, StreamKind.DOOR, Frame.DoorAsk.MAX_BODY_BYTES + 16 * 1024),
    DOOR_HEAD(0x71, StreamKind.DOOR, 2 * 1024),
    DOOR_BYTES(0x72, StreamKind.DOOR, Frame.DoorBytes.MAX_BYTES),
    DOOR_TRACE(0x73, StreamKind.DOOR, 32),
    ENVELOPE(0xa0, StreamKind.COMMAND, Frame.Envelope.MAX_BYTES + 8),
    REDEEM(0xa1, StreamKind.MEMBERS, 4 * 1024),
    ADMITTED(0xa2, StreamKind.MEMBERS, Frame.RosterNews.MAX_BYTES + 2048),
    ROSTER(0xa3, StreamKind.MEMBERS, Frame.RosterNews.MAX_BYTES + 16),
    ORDER(0xa4, StreamKind.MEMBERS, Frame.Order.MAX_BYTES + 8),
    AUDIT(0xd8, StreamKind.AUDIT, Frame.Audit.MAX_BYTES),
    WANT_RECEIPT(0xd9, StreamKind.GENERATE, 0),
    RECEIPT(0xda, StreamKind.GENERATE, Frame.Receipt.MAX_BYTES + 8),

    DIAL_BACK(0x80, StreamKind.REACH, 512),
    DIALED_BACK(0x81, StreamKind.REACH, 2 * 1024),

    RELAY_REGISTER(0xb0, StreamKind.RELAY, 32),
    RELAY_REGISTERED(0xb1, StreamKind.RELAY, 40),
    RELAY_CHECK(0xb2, StreamKind.RELAY, 9),
    RELAY_CHECKING(0xb3, StreamKind.RELAY, 2),
    RELAY_CHECKED(0xb4, StreamKind.RELAY, 512),
    PATH_OFFER(0xb8, StreamKind.CONTROL, 8 * 1024),
    PUNCH_AT(0xb9, StreamKind.CONTROL, 8),

    FOLLOW_EXPERTS(0xc0, StreamKind.EXPERTS, 40),
    EXPERTS_HELD(0xc1, StreamKind.EXPERTS, 2 * Frame.ExpertsHeld.MAX_BITS_BYTES + 2 * 1024),
    REQUEST_EXPERT(0xc2, StreamKind.EXPERTS, 48),
    EXPERT_DATA(0xc3, StreamKind.EXPERTS, Frame.ExpertData.MAX_BYTES + 1),
    RUN_EXPERT(0xc4, StreamKind.EXPERTS, Frame.RunExpert.MAX_BYTES + 24),
    EXPERT_RESULT(0xc5, StreamKind.EXPERTS, Frame.RunExpert.MAX_BYTES + 8),

    ASK_WAKE_OFFER(0xe0, StreamKind.WAKE, 0),
    WAKE_OFFER(0xe1, StreamKind.WAKE, 16),
    WAKE_NEIGHBOUR(0xe2, StreamKind.WAKE, 16),
    WAKE_DONE(0xe3, StreamKind.WAKE, 1),
    NEED_NODES(0xe4, StreamKind.WAKE, 0),
    WAKING_NODES(0xe5, StreamKind.WAKE, 2 * 1024),

    PREFIX(0xf0, StreamKind.PREFIX, Frame.Prefix.MAX_BYTES),
    PREFILL(0xf1, StreamKind.PREFILL, Frame.Prefill.MAX_BYTES),
    GROUP(0xf8, StreamKind.GROUP, Frame.Group.MAX_BYTES),

    ENCODE_PICTURE(0x90, StreamKind.PICTURE, Frame.EncodePicture.MAX_BYTES + 512),
    PICTURE_VECTORS(0x91, StreamKind.PICTURE, Frame.PictureVectors.MAX_BYTES);

    private static final FrameType[] BY_NUMBER = new FrameType[0x100];

    static {
        for (FrameType type : values()) {
            BY_NUMBER[type.number] = type;
        }
    }

    private final int number;
    private final StreamKind kind;
    private final int maxPayloadBytes;

    FrameType(int number, StreamKind kind, int maxPayloadBytes) {
        this.number = number;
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
        return kind == stream || pushed || keepsAlive || this == REFUSED;
    }

    /** @throws MalformedException for a number that no frame has */
    public static FrameType ofNumber(long number) {
        if (number < 0 || number >= BY_NUMBER.length || BY_NUMBER[(int) number] == null) {
            throw new MalformedException("frame type 0x" + Long.toHexString(number) + " is unknown");
        }
        return BY_NUMBER[(int) number];
    }
}
