package shoal.codec.wire;

import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;

/** Reads and writes the payloads of one subject's frames, without the bulk bytes that {@link FrameEncoder} sends behind them. */
interface PayloadCodec {
    Frame read(FrameType type, ByteCursor c);

    void write(ByteWriter w, Frame frame);

    /** The fault of a type that {@link #of} gives to a codec which does not know it. */
    default IllegalStateException misplaced(FrameType type) {
        return new IllegalStateException(getClass().getSimpleName() + " has no case for " + type);
    }

    static PayloadCodec of(FrameType type) {
        return switch (type) {
            case HELLO,
                    WELCOME,
                    REFUSED,
                    DIAL_BACK,
                    DIALED_BACK,
                    RELAY_REGISTER,
                    RELAY_REGISTERED,
                    RELAY_CHECK,
                    RELAY_CHECKING,
                    RELAY_CHECKED,
                    PATH_OFFER,
                    PUNCH_AT -> ConnectionFrameCodec.INSTANCE;
            case PING, PONG, FIND_NODE, NODES, FIND_PROVIDERS, PROVIDERS, ADD_PROVIDER, PROVIDER_ADDED ->
                DhtFrameCodec.INSTANCE;
            case LIST_FILES,
                    FILE_LIST,
                    REQUEST_METADATA,
                    METADATA,
                    FOLLOW,
                    HOLDING,
                    HAVE,
                    REQUEST_PIECE,
                    PIECE_DATA,
                    PIECE_REFUSED,
                    CANCEL_REQUEST,
                    PLACED,
                    FOLLOWERS,
                    WORK -> PieceFrameCodec.INSTANCE;
            case TOKEN_BATCH,
                    ACTIVATION,
                    TOKENS_SAMPLED,
                    STAGE_FAILED,
                    SEQUENCE_TOKENS,
                    OPEN_SEQUENCE,
                    REPLAY,
                    RELEASE,
                    BARRIER,
                    EXPORT_SPANS,
                    COMPUTING,
                    AUDIT,
                    GROUP -> BatchFrameCodec.INSTANCE;
            case KEY_VALUES, COPY_TO, SNAPSHOT_PART, COPY_SLICE, SLICE_TAKEN, PREFIX, PREFILL ->
                KvCacheFrameCodec.INSTANCE;
            case PICTURE_ROWS, EMBED, EMBEDDED, EMBED_FAILED, ENCODE_PICTURE, PICTURE_VECTORS ->
                EmbeddingFrameCodec.INSTANCE;
            case EXPERT_WISH,
                    EXPERT_REPORT,
                    FOLLOW_EXPERTS,
                    EXPERTS_HELD,
                    REQUEST_EXPERT,
                    EXPERT_DATA,
                    RUN_EXPERT,
                    EXPERT_RESULT -> ExpertFrameCodec.INSTANCE;
            case GENERATE,
                    GENERATION_STARTED,
                    GENERATED_TOKEN,
                    GENERATION_DONE,
                    ASK_PLAN,
                    PLAN,
                    ASK_SAMPLING,
                    SAMPLING_DEFAULTS,
                    ASK_WAITING,
                    WAITING,
                    ASK_STATE,
                    STATE_REPORT,
                    RESUME,
                    TOKEN_CONTEXT,
                    WANT_RECEIPT,
                    RECEIPT -> GenerationFrameCodec.INSTANCE;
            case BEAT,
                    BEAT_BACK,
                    RELIEVED,
                    REST,
                    RESTED,
                    ASK_LEASE,
                    LEASE,
                    ASK_WAKE_OFFER,
                    WAKE_OFFER,
                    WAKE_NEIGHBOUR,
                    WAKE_DONE,
                    NEED_NODES,
                    WAKING_NODES -> LivenessFrameCodec.INSTANCE;
            case FOLLOW_JOURNAL,
                    JOURNAL_OPENED,
                    JOURNAL_PLACED,
                    JOURNAL_BEGUN,
                    JOURNAL_TOKEN,
                    JOURNAL_ENDED,
                    JOURNAL_HEARD -> JournalFrameCodec.INSTANCE;
            case PROXY_ASK, PROXY_HEAD, PROXY_BYTES, PROXY_TRACE, PROXY_MESSAGE -> ProxyFrameCodec.INSTANCE;
            case ENVELOPE, REDEEM, ADMITTED, ROSTER, ORDER, MODEL_REPORT, MODELS, DELIVERY, RECORDS ->
                MembershipFrameCodec.INSTANCE;
        };
    }
}
