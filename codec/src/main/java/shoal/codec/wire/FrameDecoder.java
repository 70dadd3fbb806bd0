package shoal.codec.wire;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.base.Varint;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertUse;

/**
 * Bytes of one stream to frames, as they come in. Holds at most one frame that is not whole yet, and nothing is allocated for
 * it before its announced size was checked against its type's bound. After a {@link MalformedException} the stream is dead.
 */
public final class FrameDecoder {
    private static final int MAX_HEAD_BYTES = 2 * Varint.MAX_SIZE_BYTES;

    private static final ByteBuffer NOTHING = ByteBuffer.allocate(0);

    private final StreamKind kind;
    private final Protocol protocol;
    private final byte[] head = new byte[MAX_HEAD_BYTES];
    private int headSize;
    private @Nullable FrameType type;
    private final IntFunction<ByteBuffer> bulk;
    private ByteBuffer payload = NOTHING;
    private int largest = Integer.MAX_VALUE;

    /** Reads frames of {@link Protocol#V1} behind the stream's kind, which the caller has read. */
    public FrameDecoder(StreamKind kind) {
        this(kind, ByteBuffer::allocate);
    }

    /**
     * The same, with memory of the caller's choice for the bulk of {@link Frame.PieceData}, {@link Frame.Activation}, {@link Frame.Embed}
     * and {@link Frame.KeyValues}.
     *
     * @param bulk gives a buffer with so many bytes remaining, which is the frame's from then on
     */
    public FrameDecoder(StreamKind kind, IntFunction<ByteBuffer> bulk) {
        this(kind, Protocol.V1, bulk);
    }

    /** The same for any version of the protocol. */
    public FrameDecoder(StreamKind kind, Protocol protocol, IntFunction<ByteBuffer> bulk) {
        this.kind = kind;
        this.protocol = protocol;
        this.bulk = bulk;
    }

    /**
     * Takes the stream's next bytes and hands on each frame that is whole. A frame's bulk buffer is its own; the input may be
     * reused.
     *
     * @throws MalformedException if the bytes are no frame that is allowed here
     */
    public void feed(ByteBuffer input, Consumer<Frame> frames) {
        while (input.hasRemaining()) {
            FrameType current = type;
            if (current == null) {
                head[headSize++] = input.get();
                current = parseHead();
                if (current == null) {
                    continue;
                }
            }
            int count = Math.min(input.remaining(), payload.remaining());
            payload.put(payload.position(), input, input.position(), count);
            payload.position(payload.position() + count);
            input.position(input.position() + count);
            handOnIfWhole(current, frames);
        }
    }

    /** Where the stream's next bytes belong: a caller that puts them there need not {@link #feed} them. Empty between two frames. */
    public ByteBuffer place() {
        return payload.slice();
    }

    /** So many bytes have been put into their {@link #place}. */
    public void placed(int count, Consumer<Frame> frames) {
        payload.position(payload.position() + count);
        handOnIfWhole(Objects.requireNonNull(type, "no frame has begun"), frames);
    }

    private void handOnIfWhole(FrameType current, Consumer<Frame> frames) {
        if (!payload.hasRemaining()) {
            ByteBuffer whole = payload.flip();
            type = null;
            payload = NOTHING;
            frames.accept(decode(current, whole, protocol));
        }
    }

    /** Lowers the bound of every payload, for a sender that has proven nothing. */
    public void limit(int payloadBytes) {
        largest = payloadBytes;
    }

    /** Whether the stream may end here: no frame is half read. */
    public boolean isBetweenFrames() {
        return type == null && headSize == 0;
    }

    private @Nullable FrameType parseHead() {
        int typeSize = Varint.sizeFromFirstByte(head[0]);
        if (headSize <= typeSize || headSize < typeSize + Varint.sizeFromFirstByte(head[typeSize])) {
            return null;
        }
        var cursor = new ByteCursor(ByteBuffer.wrap(head, 0, headSize));
        FrameType parsed = FrameType.ofNumber(cursor.readVarint("frame type", 0, Varint.MAX));
        if (!parsed.isAllowedOn(kind)) {
            throw new MalformedException("frame " + parsed + " is not allowed on a stream of kind " + kind);
        }
        long size = cursor.readVarint(
                parsed + " size", 0, Math.min(largest, parsed.maxPayloadBytes() + protocol.laterFieldBytes()));
        payload = parsed == FrameType.PIECE_DATA
                        || parsed == FrameType.ACTIVATION
                        || parsed == FrameType.KEY_VALUES
                        || parsed == FrameType.SNAPSHOT_PART
                        || parsed == FrameType.EMBED
                ? bulk.apply((int) size)
                : ByteBuffer.allocate((int) size);
        headSize = 0;
        type = parsed;
        return parsed;
    }

    /** Reads one payload of {@link Protocol#V1}. @throws MalformedException with the field and what is allowed */
    public static Frame decode(FrameType type, ByteBuffer payload) {
        return decode(type, payload, Protocol.V1);
    }

    private static Frame decode(FrameType type, ByteBuffer payload, Protocol protocol) {
        var cursor = new ByteCursor(payload);
        try {
            Frame frame = readFields(type, cursor, protocol);
            if (!protocol.allowsLaterFields()) {
                cursor.expectEnd("frame " + type);
            }
            return frame;
        } catch (IllegalArgumentException refused) {
            throw new MalformedException("frame " + type + ": " + refused.getMessage(), refused);
        }
    }

    private static Frame readFields(FrameType type, ByteCursor c, Protocol protocol) {
        return switch (type) {
            case HELLO ->
                new Frame.Hello(
                        c.readText("software", Frame.MAX_TEXT_BYTES),
                        Role.ofNumber(c.readVarint("role", 0, 255)),
                        c.readText("cluster", Frame.MAX_TEXT_BYTES),
                        readEndpoints(c, Contact.MAX_ENDPOINTS),
                        c.readHash("secret proof"),
                        Introduction.read(c, protocol));
            case WELCOME ->
                new Frame.Welcome(
                        c.readText("software", Frame.MAX_TEXT_BYTES),
                        Role.ofNumber(c.readVarint("role", 0, 255)),
                        c.readText("cluster", Frame.MAX_TEXT_BYTES),
                        readEndpoints(c, Contact.MAX_ENDPOINTS),
                        readEndpoint(c),
                        readEndpoints(c, Frame.Welcome.MAX_BUS_MEMBERS),
                        c.readHash("secret proof"),
                        Introduction.read(c, protocol));
            case REFUSED ->
                new Frame.Refused(
                        ErrorCode.ofNumber(c.readVarint("error code", 0, Varint.MAX)),
                        c.readText("message", Frame.MAX_TEXT_BYTES));
            case PING -> new Frame.Ping();
            case PONG -> new Frame.Pong();
            case FIND_NODE -> new Frame.FindNode(c.readHash("target"));
            case NODES -> new Frame.Nodes(readContacts(c));
            case FIND_PROVIDERS -> new Frame.FindProviders(c.readHash("key"));
            case PROVIDERS ->
                new Frame.Providers(readList(c, "records", Frame.MAX_RECORDS, 3, () -> readRecord(c)), readContacts(c));
            case ADD_PROVIDER -> new Frame.AddProvider(readRecord(c));
            case PROVIDER_ADDED -> new Frame.ProviderAdded(readFlag(c, "kept"));
            case LIST_FILES -> new Frame.ListFiles();
            case FILE_LIST -> new Frame.FileList(readList(c, "files", Frame.FileList.MAX_FILES, 66, () -> readFile(c)));
            case REQUEST_METADATA -> new Frame.RequestMetadata(c.readHash("hash"));
            case METADATA -> {
                int size = (int) c.readVarint("info size", 1, Frame.Metadata.MAX_INFO_BYTES);
                yield new Frame.Metadata(c.readSlice("info", size), c.readSlice("piece layer", c.remaining()));
            }
            case FOLLOW -> new Frame.Follow(c.readHash("pieces root"));
            case HOLDING -> {
                var root = c.readHash("pieces root");
                int size = (int) c.readVarint("bitfield size", 0, Frame.Holding.MAX_BITFIELD_BYTES);
                yield new Frame.Holding(root, c.readSlice("bitfield", size));
            }
            case HAVE ->
                new Frame.Have(c.readHash("pieces root"), (int) c.readVarint("first piece", 0, Integer.MAX_VALUE), (int)
                        c.readVarint("piece count", 1, Integer.MAX_VALUE));
            case REQUEST_PIECE ->
                new Frame.RequestPiece(c.readHash("pieces root"), c.readVarint("first block", 0, Varint.MAX), (int)
                        c.readVarint("block count", 1, Frame.RequestPiece.MAX_BLOCKS));
            case PIECE_DATA ->
                new Frame.PieceData(
                        c.readHash("pieces root"),
                        c.readVarint("first block", 0, Varint.MAX),
                        c.readSlice("data", c.remaining()));
            case FOLLOW_EXPERTS ->
                new Frame.FollowExperts(
                        c.readHash("pieces root"), (int) c.readVarint("piece length", 0, Integer.MAX_VALUE));
            case EXPERTS_HELD ->
                new Frame.ExpertsHeld(
                        c.readText("order", Frame.MAX_TEXT_BYTES),
                        ByteBuffer.wrap(c.readSizedBytes("in memory", Frame.ExpertsHeld.MAX_BITS_BYTES)),
                        ByteBuffer.wrap(c.readSizedBytes("on disk", Frame.ExpertsHeld.MAX_BITS_BYTES)));
            case REQUEST_EXPERT ->
                new Frame.RequestExpert(
                        c.readHash("pieces root"), c.readUnsignedShort("layer"), c.readUnsignedShort("expert"));
            case EXPERT_DATA -> new Frame.ExpertData(readFlag(c, "from memory"), c.readSlice("bytes", c.remaining()));
            case RUN_EXPERT ->
                new Frame.RunExpert(
                        c.readInt("number"),
                        c.readUnsignedShort("layer"),
                        c.readUnsignedShort("expert"),
                        c.readSlice("rows", c.remaining()));
            case EXPERT_RESULT -> new Frame.ExpertResult(c.readInt("number"), c.readSlice("rows", c.remaining()));
            case PIECE_REFUSED ->
                new Frame.PieceRefused(
                        c.readHash("pieces root"),
                        c.readVarint("first block", 0, Varint.MAX),
                        ErrorCode.ofNumber(c.readVarint("error code", 0, Varint.MAX)));
            case CANCEL_REQUEST ->
                new Frame.CancelRequest(c.readHash("pieces root"), c.readVarint("first block", 0, Varint.MAX), (int)
                        c.readVarint("block count", 1, Frame.RequestPiece.MAX_BLOCKS));
            case PLACED ->
                new Frame.Placed(
                        c.readHash("pieces root"), (int) c.readVarint("first piece", 0, Integer.MAX_VALUE), (int)
                                c.readVarint("piece count", 1, Integer.MAX_VALUE));
            case FOLLOWERS -> new Frame.Followers(c.readHash("pieces root"), readContacts(c));
            case TOKEN_BATCH -> new Frame.TokenBatch(readHead(c), readTokens(c, "tokens", BatchHead.MAX_TOKENS));
            case ACTIVATION -> readActivation(c);
            case TOKENS_SAMPLED ->
                new Frame.TokensSampled(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readInt("micro-batch"),
                        readTimes(c, c.readCount("busy times", Frame.GenerationStarted.MAX_STAGES, 2)),
                        readList(c, "tokens", Frame.TokensSampled.MAX_TOKENS, 25, () -> readSampled(c)),
                        readGuesses(c, protocol));
            case OPEN_SEQUENCE ->
                new Frame.OpenSequence(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readUnsignedShort("stage"),
                        c.readLong("session"),
                        c.readInt("prompt size"),
                        new SamplingState(readFloat(c, "mu")),
                        readSampling(c));
            case SEQUENCE_TOKENS ->
                new Frame.SequenceTokens(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readUnsignedShort("stage"),
                        c.readLong("session"),
                        c.readInt("first position"),
                        readTokens(c, "tokens", BatchHead.MAX_TOKENS));
            case EMBED ->
                new Frame.Embed(
                        new TextBatchHead(
                                c.readLong("pipeline"),
                                readEpoch(c),
                                c.readInt("batch"),
                                c.readUnsignedShort("stage"),
                                readTokens(c, "lengths", TextBatchHead.MAX_TEXTS),
                                c.readInt("position"),
                                readFlag(c, "more")),
                        c.readSlice("input", c.remaining()));
            case EMBEDDED ->
                new Frame.Embedded(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readInt("batch"),
                        c.readSlice("vectors", c.remaining()));
            case ENCODE_PICTURE ->
                new Frame.EncodePicture(
                        readFile(c), c.readInt("width"), c.readInt("height"), c.readSlice("pixels", c.remaining()));
            case PICTURE_VECTORS -> new Frame.PictureVectors(c.readSlice("vectors", c.remaining()));
            case PICTURE_ROWS ->
                new Frame.PictureRows(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readInt("micro-batch"),
                        c.readUnsignedShort("first row"),
                        c.readInt("width"),
                        c.readSlice("rows", c.remaining()));
            case EMBED_FAILED ->
                new Frame.EmbedFailed(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readInt("batch"),
                        ErrorCode.ofNumber(c.readVarint("error code", 0, Varint.MAX)),
                        c.readText("message", Frame.MAX_TEXT_BYTES));
            case REPLAY -> new Frame.Replay(readHead(c));
            case RELEASE ->
                new Frame.Release(
                        c.readLong("pipeline"),
                        c.readInt("micro-batch"),
                        readList(c, "sessions", Frame.Release.MAX_SESSIONS, 8, () -> c.readLong("session")));
            case KEY_VALUES ->
                new Frame.KeyValues(
                        c.readLong("pipeline"),
                        c.readHash("shard"),
                        new LayerRange(c.readUnsignedShort("first layer"), c.readUnsignedShort("last layer")),
                        c.readLong("session"),
                        c.readInt("first position"),
                        c.readInt("positions"),
                        c.readText("order", Frame.KeyValues.MAX_ORDER_BYTES),
                        c.readSlice("pages", c.remaining()));
            case SNAPSHOT_PART ->
                new Frame.SnapshotPart(
                        c.readLong("pipeline"),
                        c.readHash("shard"),
                        new LayerRange(c.readUnsignedShort("first layer"), c.readUnsignedShort("last layer")),
                        c.readLong("session"),
                        c.readInt("length"),
                        c.readLong("size"),
                        c.readLong("offset"),
                        c.readText("order", Frame.KeyValues.MAX_ORDER_BYTES),
                        c.readSlice("bytes", c.remaining()));
            case EXPERT_WISH ->
                new Frame.ExpertWish(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readUnsignedShort("stage"),
                        readList(c, "experts", Frame.ExpertReport.MAX_EXPERTS, 2, () -> ExpertId.read(c)),
                        c.readLong("session"));
            case EXPERT_REPORT ->
                new Frame.ExpertReport(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readUnsignedShort("stage"),
                        ExpertCounts.read(c),
                        readList(c, "sessions", Slice.MAX_SLICES, 8, () -> c.readLong("session")),
                        c.readLong("session"),
                        readList(
                                c,
                                "experts",
                                Frame.ExpertReport.MAX_EXPERTS,
                                3,
                                () -> new ExpertUse(
                                        ExpertId.read(c), (int) c.readVarint("tokens", 1, Integer.MAX_VALUE))));
            case EXPORT_SPANS ->
                new Frame.ExportSpans(
                        c.readLong("pipeline"), c.readLong("session"), TraceContext.read(c), readFlag(c, "decode"));
            case DOOR_TRACE -> new Frame.DoorTrace(TraceContext.read(c));
            case COPY_SLICE -> new Frame.CopySlice(c.readSlice("bytes", c.remaining()));
            case SLICE_TAKEN -> new Frame.SliceTaken();
            case COMPUTING -> new Frame.Computing(c.readLong("pipeline"), readEpoch(c));
            case BARRIER ->
                new Frame.Barrier(
                        c.readLong("pipeline"), readEpoch(c), c.readUnsignedShort("stage"), c.readInt("number"));
            case COPY_TO ->
                new Frame.CopyTo(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readUnsignedShort("stage"),
                        readFlag(c, "somebody") ? readContact(c) : null);
            case STAGE_FAILED ->
                new Frame.StageFailed(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readInt("micro-batch"),
                        readList(c, "sessions", Slice.MAX_SLICES, 8, () -> c.readLong("session")),
                        ErrorCode.ofNumber(c.readVarint("error code", 0, Varint.MAX)),
                        c.readText("message", Frame.MAX_TEXT_BYTES));
            case GENERATE -> {
                String prompt = c.readText("prompt", Frame.Generate.MAX_PROMPT_BYTES);
                int maxTokens = (int) c.readVarint("max tokens", 1, Frame.Generate.MAX_TOKENS);
                Sampling sampling = readSampling(c);
                yield new Frame.Generate(prompt, maxTokens, sampling, readStops(c));
            }
            case GENERATION_STARTED ->
                new Frame.GenerationStarted(
                        readTokens(c, "prompt tokens", Frame.Generate.MAX_PROMPT_BYTES), readStages(c));
            case GENERATED_TOKEN ->
                new Frame.GeneratedToken(
                        (int) c.readVarint("token", 0, Integer.MAX_VALUE),
                        c.readText("text", 32 * 1024),
                        readFloat(c, "log probability"),
                        readTop(c),
                        readList(
                                c,
                                "tokens with bytes",
                                1 + Sampling.MAX_LOGPROBS,
                                1,
                                () -> ByteBuffer.wrap(
                                        c.readSizedBytes("bytes of a token", Frame.GeneratedToken.MAX_TOKEN_BYTES))));
            case GENERATION_DONE ->
                new Frame.GenerationDone(
                        readStopReason(c),
                        c.readText("text", 32 * 1024),
                        c.readVarint("first token micros", 0, Varint.MAX),
                        c.readVarint("total micros", 0, Varint.MAX),
                        !protocol.allowsLaterFields() || c.remaining() == 0 || c.readUnsignedByte("inexact") != 1);
            case ASK_PLAN -> new Frame.AskPlan((int) c.readVarint("sequences", 0, Frame.AskPlan.MAX_SEQUENCES + 1) - 1);
            case PLAN -> new Frame.Plan(c.readText("plan", Frame.Plan.MAX_BYTES));
            case ASK_SAMPLING -> new Frame.AskSampling();
            case SAMPLING_DEFAULTS -> new Frame.SamplingDefaults(readSamplingValues(c));
            case BEAT -> new Frame.Beat(readEpoch(c), c.readInt("number"));
            case BEAT_BACK ->
                new Frame.BeatBack(
                        c.readInt("number"),
                        readEpoch(c),
                        Availability.ofNumber(c.readUnsignedByte("availability")),
                        c.readUnsignedShort("wire port"));
            case ASK_LEASE -> new Frame.AskLease(c.readHash("model"), readFlag(c, "claims") ? readClaim(c) : null);
            case LEASE ->
                new Frame.Lease(
                        readOptional(c, "holder"),
                        readTerm(c, "seniority"),
                        readFlag(c, "settled"),
                        c.readVarint("silence", 0, Varint.MAX),
                        readTerm(c, "fence"));
            case ASK_DUTY -> new Frame.AskDuty(c.remaining() < Hash256.SIZE_BYTES ? null : c.readHash("model"));
            case ON_DUTY ->
                new Frame.OnDuty(
                        c.readHash("model"),
                        Duty.values()[(int) c.readVarint("duty", 0, Duty.values().length - 1)],
                        c.readText("reason", Frame.MAX_TEXT_BYTES));
            case RESUME -> new Frame.Resume(Progress.read(c));
            case TOKEN_CONTEXT -> new Frame.TokenContext(Provenance.read(c), new SamplingState(readFloat(c, "mu")));
            case RELIEVED -> new Frame.Relieved(readEpoch(c));
            case REST -> new Frame.Rest(readFlag(c, "rest"));
            case RESTED ->
                new Frame.Rested(Availability.ofNumber(c.readUnsignedByte("availability")), readFlag(c, "relieved"));
            case ASK_WAITING -> new Frame.AskWaiting();
            case WAITING -> new Frame.Waiting(c.readText("reason", Frame.MAX_TEXT_BYTES));
            case ENVELOPE -> new Frame.Envelope(c.readText("envelope", Frame.Envelope.MAX_BYTES));
            case REDEEM ->
                new Frame.Redeem(
                        c.readSlice("ticket", Frame.Redeem.TICKET_BYTES),
                        c.readText("name", Frame.Redeem.MAX_NAME_BYTES),
                        c.readVarint("standby bytes", 0, Varint.MAX),
                        readFlag(c, "reachable"),
                        readEndpoints(c, Contact.MAX_ENDPOINTS));
            case ADMITTED ->
                new Frame.Admitted(
                        ByteBuffer.wrap(c.readSizedBytes("membership", Frame.Admitted.MAX_MEMBERSHIP_BYTES)),
                        readRoster(c));
            case ROSTER -> readRoster(c);
            case RESIDENCY -> new Frame.Residency(c.readSlice("report", c.remaining()));
            case MODELS ->
                new Frame.Models(
                        c.readHash("digest"),
                        ByteBuffer.wrap(c.readSizedBytes("list", Frame.Models.MAX_BYTES)),
                        ByteBuffer.wrap(c.readSizedBytes("report", Frame.Models.MAX_BYTES)));
            case ORDER -> new Frame.Order(c.readText("order", Frame.Order.MAX_BYTES));
            case AUDIT -> new Frame.Audit(c.readSlice("message", c.remaining()));
            case WANT_RECEIPT -> new Frame.WantReceipt();
            case RECEIPT -> new Frame.Receipt(c.readText("receipt", Frame.Receipt.MAX_BYTES));
            case RELAY_REGISTER -> new Frame.RelayRegister(c.readHash("salt"));
            case RELAY_REGISTERED -> new Frame.RelayRegistered(c.readLong("ticket"), c.readHash("key"));
            case RELAY_CHECK -> new Frame.RelayCheck(c.readLong("nonce"), readFlag(c, "knock"));
            case RELAY_CHECKING -> new Frame.RelayChecking(c.readUnsignedShort("port"));
            case RELAY_CHECKED -> new Frame.RelayChecked(readEndpoint(c));
            case PATH_OFFER ->
                new Frame.PathOffer(
                        c.readHash("key"),
                        c.readHash("salt"),
                        readEndpoints(c, Contact.MAX_ENDPOINTS),
                        readEndpoints(c, Contact.MAX_ENDPOINTS));
            case PUNCH_AT -> new Frame.PunchAt(c.readLong("time"));
            case ASK_WAKE_OFFER -> new Frame.AskWakeOffer();
            case WAKE_OFFER -> readWakeOffer(c);
            case WAKE_NEIGHBOUR -> new Frame.WakeNeighbour(readWakeOffer(c));
            case WAKE_DONE -> new Frame.WakeDone(readFlag(c, "succeeded"));
            case RECORDS -> new Frame.Records(c.readSlice("message", c.remaining()));
            case DELIVERY -> new Frame.Delivery(c.readSlice("message", c.remaining()));
            case WORK -> Frame.Work.ofBits(c.readUnsignedByte("work"));
            case GROUP -> new Frame.Group(c.readSlice("message", c.remaining()));
            case PREFIX -> new Frame.Prefix(c.readSlice("message", c.remaining()));
            case PREFILL -> new Frame.Prefill(c.readSlice("message", c.remaining()));
            case NEED_NODES -> new Frame.NeedNodes();
            case WAKING_NODES -> new Frame.WakingNodes(c.readText("reason", Frame.MAX_TEXT_BYTES));
            case DIAL_BACK -> new Frame.DialBack(readEndpoint(c));
            case DIALED_BACK -> new Frame.DialedBack(c.readText("failure", Frame.MAX_TEXT_BYTES), readEndpoint(c));
            case FOLLOW_JOURNAL -> new Frame.FollowJournal(c.readHash("model"));
            case JOURNAL_OPENED -> new Frame.JournalOpened((int) c.readVarint("term", 1, Integer.MAX_VALUE));
            case JOURNAL_PLACED -> new Frame.JournalPlaced(c.readText("order", Frame.MAX_TEXT_BYTES), readStages(c));
            case JOURNAL_BEGUN -> {
                String id = c.readText("id", Frame.MAX_TEXT_BYTES);
                String form = c.readText("form", Frame.MAX_TEXT_BYTES);
                String user = c.readText("user", Frame.MAX_TEXT_BYTES);
                List<Integer> prompt = readTokens(c, "prompt tokens", Frame.Generate.MAX_PROMPT_BYTES);
                int maxTokens = (int) c.readVarint("max tokens", 1, Frame.Generate.MAX_TOKENS);
                Sampling sampling = readSampling(c);
                yield new Frame.JournalBegun(
                        id, form, user, prompt, maxTokens, sampling, readStops(c), readFlag(c, "chances"));
            }
            case JOURNAL_TOKEN ->
                new Frame.JournalToken(
                        c.readText("id", Frame.MAX_TEXT_BYTES),
                        (int) c.readVarint("token", 0, Integer.MAX_VALUE),
                        readFloat(c, "log probability"),
                        readTop(c),
                        new SamplingState(readFloat(c, "mu")));
            case JOURNAL_ENDED ->
                new Frame.JournalEnded(c.readText("id", Frame.MAX_TEXT_BYTES), readFlag(c, "whole"), readStopReason(c));
            case JOURNAL_HEARD -> new Frame.JournalHeard(c.readVarint("frames", 0, Varint.MAX));
            case DOOR_ASK ->
                new Frame.DoorAsk(
                        c.readText("method", 16),
                        c.readText("path", Frame.DoorAsk.MAX_PATH_BYTES),
                        c.readText("last event", Frame.MAX_TEXT_BYTES),
                        c.readText("user", Frame.MAX_TEXT_BYTES),
                        c.readSlice("body", c.remaining()));
            case DOOR_HEAD ->
                new Frame.DoorHead(c.readUnsignedShort("status"), c.readText("content type", Frame.MAX_TEXT_BYTES));
            case DOOR_BYTES -> new Frame.DoorBytes(c.readSlice("bytes", c.remaining()));
            case DOOR_MESSAGE -> new Frame.DoorMessage(c.readSlice("message", c.remaining()));
        };
    }

    private static Frame.LeaseClaim readClaim(ByteCursor c) {
        return new Frame.LeaseClaim(
                readTerm(c, "term"), readTerm(c, "seniority"), readFlag(c, "settled"), readOptional(c, "dead"));
    }

    private static int readTerm(ByteCursor c, String field) {
        return (int) c.readVarint(field, 0, Integer.MAX_VALUE);
    }

    private static @Nullable NodeId readOptional(ByteCursor c, String field) {
        return readFlag(c, field) ? new NodeId(c.readHash(field)) : null;
    }

    private static List<Frame.StageEntry> readStages(ByteCursor c) {
        return readList(
                c,
                "stages",
                Frame.GenerationStarted.MAX_STAGES,
                34,
                () -> new Frame.StageEntry(new NodeId(c.readHash("node")), readLayers(c)));
    }

    private static List<String> readStops(ByteCursor c) {
        return readList(
                c,
                "stop texts",
                Frame.Generate.MAX_STOPS,
                1,
                () -> c.readText("stop text", Frame.Generate.MAX_STOP_BYTES));
    }

    private static Frame.StopReason readStopReason(ByteCursor c) {
        int reason = c.readUnsignedByte("stop reason");
        Frame.StopReason[] reasons = Frame.StopReason.values();
        if (reason >= reasons.length) {
            throw new MalformedException("stop reason is " + reason + ", allowed 0.." + (reasons.length - 1));
        }
        return reasons[reason];
    }

    public static float readFloat(ByteCursor c, String field) {
        return Float.intBitsToFloat(c.readInt(field));
    }

    static List<TokenLogprob> readTop(ByteCursor c) {
        return readList(
                c,
                "top log probabilities",
                Sampling.MAX_LOGPROBS,
                5,
                () -> new TokenLogprob(
                        (int) c.readVarint("token", 0, Integer.MAX_VALUE), readFloat(c, "log probability")));
    }

    public static SamplingValues readSamplingValues(ByteCursor c) {
        SamplingValues.Setting[] settings = SamplingValues.Setting.values();
        var values = new HashMap<SamplingValues.Setting, Float>();
        for (long left = c.readVarint("settings", 0, settings.length); left > 0; left--) {
            SamplingValues.Setting setting = settings[(int) c.readVarint("setting", 0, settings.length - 1)];
            values.put(setting, readFloat(c, setting.key()));
        }
        return new SamplingValues(values);
    }

    /** Reads what {@link FrameEncoder#putSampling} wrote. */
    public static Sampling readSampling(ByteCursor c) {
        float temperature = readFloat(c, "temperature");
        int topK = (int) c.readVarint("top-k", 0, Sampling.MAX_TOP_K);
        float topP = readFloat(c, "top-p");
        float minP = readFloat(c, "min-p");
        float typicalP = readFloat(c, "typical-p");
        var penalties = new Sampling.Penalties(
                c.readInt("last-n of the penalties"),
                readFloat(c, "repeat penalty"),
                readFloat(c, "frequency penalty"),
                readFloat(c, "presence penalty"));
        var dry = new Sampling.Dry(
                readFloat(c, "DRY multiplier"),
                readFloat(c, "DRY base"),
                (int) c.readVarint("DRY allowed length", 1, Sampling.MAX_LAST_N),
                c.readInt("last-n of DRY"),
                readList(
                        c,
                        "DRY sequence breakers",
                        Sampling.Dry.MAX_BREAKERS,
                        1,
                        () -> c.readText("DRY sequence breaker", Sampling.Dry.MAX_BREAKER_BYTES)));
        var xtc = new Sampling.Xtc(readFloat(c, "XTC probability"), readFloat(c, "XTC threshold"));
        Sampling.Mirostat mirostat = readFlag(c, "mirostat")
                ? new Sampling.Mirostat(readFloat(c, "mirostat tau"), readFloat(c, "mirostat eta"))
                : null;
        List<Sampling.Bias> biases = readList(
                c,
                "logit biases",
                Sampling.MAX_BIASES,
                5,
                () -> new Sampling.Bias((int) c.readVarint("token", 0, Integer.MAX_VALUE), readFloat(c, "logit bias")));
        String grammar = c.readText("grammar", Sampling.MAX_GRAMMAR_BYTES);
        int logprobs = (int) c.readVarint("logprobs", 0, Sampling.MAX_LOGPROBS);
        return new Sampling(
                temperature,
                topK,
                topP,
                minP,
                typicalP,
                penalties,
                dry,
                xtc,
                mirostat,
                biases,
                grammar,
                logprobs,
                c.readLong("seed"));
    }

    private static Frame.Activation readActivation(ByteCursor c) {
        long pipeline = c.readLong("pipeline");
        Epoch epoch = readEpoch(c);
        int number = c.readInt("micro-batch");
        int stage = c.readUnsignedShort("stage");
        int lastStage = c.readUnsignedShort("last stage");
        int slices = readShortCount(c, "slices", Slice.MAX_SLICES);
        int times = readShortCount(c, "busy times", Frame.GenerationStarted.MAX_STAGES);
        int hidden = c.readInt("hidden size");
        ActivationType type = ActivationType.ofNumber(c.readUnsignedShort("activation type"));
        int tokens = c.readUnsignedShort("tokens");
        var head = new BatchHead(pipeline, epoch, number, stage, lastStage, readSlices(c, slices));
        if (tokens != head.tokenCount()) {
            throw new MalformedException("tokens are " + tokens + ", the slices have " + head.tokenCount());
        }
        return new Frame.Activation(head, type, hidden, readTimes(c, times), c.readSlice("values", c.remaining()));
    }

    private static BatchHead readHead(ByteCursor c) {
        return new BatchHead(
                c.readLong("pipeline"),
                readEpoch(c),
                c.readInt("micro-batch"),
                c.readUnsignedShort("stage"),
                c.readUnsignedShort("last stage"),
                readSlices(c, readShortCount(c, "slices", Slice.MAX_SLICES)));
    }

    private static int readShortCount(ByteCursor c, String field, int max) {
        int count = c.readUnsignedShort(field);
        if (count > max) {
            throw new MalformedException(field + " are " + count + ", allowed 0.." + max);
        }
        return count;
    }

    private static List<Slice> readSlices(ByteCursor c, int count) {
        var slices = new ArrayList<Slice>(count);
        for (int i = 0; i < count; i++) {
            long session = c.readLong("session");
            int firstPosition = c.readInt("first position");
            int tokens = c.readUnsignedShort("tokens of a slice");
            int flags = c.readUnsignedByte("flags of a slice");
            if (flags > 127) {
                throw new MalformedException("flags of a slice are " + flags + ", allowed 0..127");
            }
            long parent = (flags & 2) == 0 ? 0 : c.readLong("parent");
            if (parent == 0 && (flags & 2) != 0) {
                throw new MalformedException("the parent of a slice is 0, allowed is a session");
            }
            List<Integer> drafted = (flags & 4) == 0 ? List.of() : readDrafted(c, tokens - 1);
            List<Integer> snapshots = (flags & 16) == 0 ? List.of() : readInts(c, "snapshots", Slice.MAX_SNAPSHOTS);
            int guesses = (flags & 32) == 0 ? 0 : (int) c.readVarint("guesses", 1, Slice.MAX_DRAFTED);
            int unverified =
                    (flags & 64) == 0 ? 0 : (int) c.readVarint("unverified positions", 1, Slice.MAX_UNVERIFIED);
            slices.add(new Slice(
                    session,
                    firstPosition,
                    tokens,
                    (flags & 1) != 0,
                    drafted,
                    parent,
                    (flags & 8) != 0,
                    snapshots,
                    guesses,
                    unverified));
        }
        return slices;
    }

    private static List<Integer> readInts(ByteCursor c, String name, int most) {
        var values = new ArrayList<Integer>();
        for (long left = c.readVarint(name, 1, most); left > 0; left--) {
            values.add(c.readInt(name));
        }
        return values;
    }

    private static List<Frame.Guess> readGuesses(ByteCursor c, Protocol protocol) {
        int least = protocol.allowsLaterFields() ? 0 : 1; // An empty list stands before later fields.
        var guesses = new ArrayList<Frame.Guess>();
        for (long left = c.remaining() == 0 ? 0 : c.readVarint("guesses", least, Slice.MAX_SLICES); left > 0; left--) {
            guesses.add(new Frame.Guess(c.readLong("session"), readInts(c, "guessed tokens", Slice.MAX_DRAFTED)));
        }
        return guesses;
    }

    private static List<Integer> readDrafted(ByteCursor c, int count) {
        if (count < 1 || count > Slice.MAX_DRAFTED) {
            throw new MalformedException("drafted tokens are " + count + ", allowed 1.." + Slice.MAX_DRAFTED);
        }
        var drafted = new ArrayList<Integer>(count);
        for (int i = 0; i < count; i++) {
            drafted.add(c.readInt("drafted token"));
        }
        return drafted;
    }

    private static List<Integer> readTimes(ByteCursor c, int count) {
        var times = new ArrayList<Integer>(count);
        for (int i = 0; i < count; i++) {
            times.add(BusyTimeEncoding.ofShort(c.readUnsignedShort("busy time")));
        }
        return times;
    }

    private static Frame.SampledToken readSampled(ByteCursor c) {
        return new Frame.SampledToken(
                c.readLong("session"),
                c.readInt("position"),
                c.readInt("token"),
                readFloat(c, "log probability"),
                readTop(c),
                new SamplingState(readFloat(c, "mu")));
    }

    static Endpoint readEndpoint(ByteCursor c) {
        return new Endpoint(c.readText("host", Endpoint.MAX_HOST_BYTES), (int) c.readVarint("port", 0, 65_535));
    }

    static Contact readContact(ByteCursor c) {
        return new Contact(new NodeId(c.readHash("node id")), readEndpoints(c, Contact.MAX_ENDPOINTS));
    }

    private static List<Endpoint> readEndpoints(ByteCursor c, int max) {
        return readList(c, "endpoints", max, 2, () -> readEndpoint(c));
    }

    private static List<Contact> readContacts(ByteCursor c) {
        return readList(c, "contacts", Frame.MAX_CONTACTS, 33, () -> readContact(c));
    }

    private static Frame.RosterNews readRoster(ByteCursor c) {
        return new Frame.RosterNews(
                ByteBuffer.wrap(c.readSizedBytes("roster", Frame.RosterNews.MAX_BYTES)),
                c.readVarint("time", 0, Frame.RosterNews.MAX_SECONDS));
    }

    private static SignedRecord readRecord(ByteCursor c) {
        return new SignedRecord(
                ProviderRecord.parse(c.readSizedBytes("record", SignedRecord.MAX_RECORD_BYTES)),
                c.readSizedBytes("public key", SignedRecord.MAX_KEY_BYTES),
                c.readSizedBytes("signature", SignedRecord.MAX_SIGNATURE_BYTES));
    }

    private static List<Integer> readTokens(ByteCursor c, String field, int max) {
        return readList(c, field, max, 1, () -> (int) c.readVarint("token", 0, Integer.MAX_VALUE));
    }

    private static LayerRange readLayers(ByteCursor c) {
        return new LayerRange((int) c.readVarint("first layer", 0, LayerRange.MAX_LAYERS), (int)
                c.readVarint("last layer", 0, LayerRange.MAX_LAYERS));
    }

    private static Epoch readEpoch(ByteCursor c) {
        return new Epoch(c.readInt("epoch"));
    }

    public static boolean readFlag(ByteCursor c, String field) {
        int value = c.readUnsignedByte(field);
        if (value > 1) {
            throw new MalformedException(field + " is " + value + ", allowed 0..1");
        }
        return value == 1;
    }

    public static <T> List<T> readList(ByteCursor c, String field, int max, int minSizeEach, Supplier<T> element) {
        int count = c.readCount(field, max, minSizeEach);
        var list = new ArrayList<T>(count);
        for (int i = 0; i < count; i++) {
            list.add(element.get());
        }
        return list;
    }

    private static Frame.FileEntry readFile(ByteCursor c) {
        return new Frame.FileEntry(
                c.readHash("info-hash"),
                c.readHash("pieces root"),
                c.readText("file name", 255),
                c.readVarint("size", 0, Varint.MAX));
    }

    private static Frame.WakeOffer readWakeOffer(ByteCursor c) {
        return new Frame.WakeOffer(
                c.readLong("MAC address"), c.readInt("network"), c.readUnsignedByte("prefix length"));
    }
}
