package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.base.Varint;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertUse;

/**
 * One message on a stream. The record's components stand on the wire in this order. A text is its UTF-8 size and bytes, a
 * list its count and elements, a hash 32 bytes, an address its host (text) and port, a contact its id and addresses.
 */
public sealed interface Frame {
    /** A text that a person reads: a name, a reason. */
    int MAX_TEXT_BYTES = 1024;

    /** A message of so many characters fits a frame's text in any script, with room for some words before it. */
    int MAX_MESSAGE_CHARACTERS = 300;

    int MAX_CONTACTS = 64;
    int MAX_RECORDS = 64;

    /** The kind of message. */
    default FrameType type() {
        return FrameType.of(this);
    }

    /** What remains in one of a frame's buffers, as an array of the caller's; the buffer's position stays. */
    static byte[] copy(ByteBuffer buffer) {
        var bytes = new byte[buffer.remaining()];
        buffer.get(buffer.position(), bytes);
        return bytes;
    }

    /** Values as a frame carries them: little-endian F32. */
    static ByteBuffer floats(float[] values, int from, int count) {
        ByteBuffer bytes = ByteBuffer.allocate(count * Float.BYTES);
        bytes.duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer().put(values, from, count);
        return bytes;
    }

    /** The reverse of {@link #floats(float[], int, int)}. */
    static float[] toFloats(ByteBuffer bytes) {
        var values = new float[bytes.remaining() / Float.BYTES];
        bytes.duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer().get(values);
        return values;
    }

    // ---------------------------------------------------------------------------------------------- CONTROL

    /**
     * The first frame of a connection, from the side that opened it.
     *
     * @param software name and version, for the reader of a log
     * @param cluster the cluster it belongs to; empty for a tool that belongs to none
     * @param endpoints where it takes connections, none if it doesn't
     * @param secretProof HMAC-SHA256 of the cluster's secret over both node ids; {@link Hash256#ZERO} without a secret
     */
    record Hello(
            String software,
            Role role,
            String cluster,
            List<Endpoint> endpoints,
            Hash256 secretProof,
            Introduction introduction)
            implements Frame {
        public Hello {
            requireText("software", software, MAX_TEXT_BYTES);
            requireText("cluster", cluster, MAX_TEXT_BYTES);
            requireRange("endpoints", endpoints.size(), 0, Contact.MAX_ENDPOINTS);
            endpoints = List.copyOf(endpoints);
        }
    }

    /**
     * The answer to {@link Hello}.
     *
     * @param observed the address that the connection came from
     * @param busMembers TCP addresses through which the cluster's event bus is joined; empty for a stranger to the cluster
     * @param secretProof as in {@link Hello}, with the ids in the other order
     */
    record Welcome(
            String software,
            Role role,
            String cluster,
            List<Endpoint> endpoints,
            Endpoint observed,
            List<Endpoint> busMembers,
            Hash256 secretProof,
            Introduction introduction)
            implements Frame {
        public static final int MAX_BUS_MEMBERS = 32;

        public Welcome {
            requireText("software", software, MAX_TEXT_BYTES);
            requireText("cluster", cluster, MAX_TEXT_BYTES);
            requireRange("endpoints", endpoints.size(), 0, Contact.MAX_ENDPOINTS);
            requireRange("bus members", busMembers.size(), 0, MAX_BUS_MEMBERS);
            endpoints = List.copyOf(endpoints);
            busMembers = List.copyOf(busMembers);
        }
    }

    /** The answer to any question that can't be answered; the last frame of its stream where the stream is one question. */
    record Refused(ErrorCode code, String message) implements Frame {
        public Refused {
            requireText("message", message, MAX_TEXT_BYTES);
        }
    }

    // -------------------------------------------------------------------------------------------------- DHT

    /** Are you there? */
    record Ping() implements Frame {}

    /** I am. */
    record Pong() implements Frame {}

    /** Asks for the contacts closest to a target (Kademlia paper, section 2.3). */
    record FindNode(Hash256 target) implements Frame {}

    /** The closest contacts that the answerer knows, closest first. */
    record Nodes(List<Contact> contacts) implements Frame {
        public Nodes {
            requireRange("contacts", contacts.size(), 0, MAX_CONTACTS);
            contacts = List.copyOf(contacts);
        }
    }

    /** Asks for the providers of a key. */
    record FindProviders(Hash256 key) implements Frame {}

    /** The records under the key, and contacts closer to it. */
    record Providers(List<SignedRecord> records, List<Contact> closer) implements Frame {
        public Providers {
            requireRange("records", records.size(), 0, MAX_RECORDS);
            requireRange("contacts", closer.size(), 0, MAX_CONTACTS);
            records = List.copyOf(records);
            closer = List.copyOf(closer);
        }
    }

    /** Asks to keep a record until it expires. */
    record AddProvider(SignedRecord record) implements Frame {}

    /** Whether the record is kept now. */
    record ProviderAdded(boolean kept) implements Frame {}

    // ----------------------------------------------------------------------------------------------- PIECES

    /** Asks which files the peer seeds. */
    record ListFiles() implements Frame {}

    /** One seeded file. */
    record FileEntry(Hash256 infoHash, Hash256 piecesRoot, String name, long size) {
        public FileEntry {
            requireText("file name", name, 255);
            requireRange("size", size, 0, 1L << 60);
        }
    }

    /** What the peer seeds. */
    record FileList(List<FileEntry> files) implements Frame {
        public static final int MAX_FILES = 4096;

        public FileList {
            requireRange("files", files.size(), 0, MAX_FILES);
            files = List.copyOf(files);
        }
    }

    /** Asks for a file's metadata by its info-hash or its pieces root. */
    record RequestMetadata(Hash256 hash) implements Frame {}

    /**
     * A file's metadata (BEP 52).
     *
     * @param info the bencoded info dictionary, whose SHA-256 is the info-hash
     * @param pieceLayer the hashes of all pieces, 32 bytes each; empty for a file of one piece
     */
    record Metadata(ByteBuffer info, ByteBuffer pieceLayer) implements Frame {
        /** A hybrid torrent has 20 bytes for each piece.  */
        public static final int MAX_INFO_BYTES = 2 * 1024 * 1024;

        public static final int MAX_PIECE_LAYER_BYTES = 2 * 1024 * 1024;

        public Metadata {
            requireRange("info size", info.remaining(), 1, MAX_INFO_BYTES);
            requireRange("piece layer size", pieceLayer.remaining(), 0, MAX_PIECE_LAYER_BYTES);
            info = info.asReadOnlyBuffer();
            pieceLayer = pieceLayer.asReadOnlyBuffer();
        }
    }

    /** Asks which pieces of a file the peer holds, and to be told of each further one on this stream. */
    record Follow(Hash256 piecesRoot) implements Frame {}

    /** The verified pieces that the sender holds: one bit a piece, the first piece in the highest bit of the first byte. */
    record Holding(Hash256 piecesRoot, ByteBuffer bitfield) implements Frame {
        public static final int MAX_BITFIELD_BYTES = Metadata.MAX_PIECE_LAYER_BYTES / 32 / 8;

        public Holding {
            requireRange("bitfield size", bitfield.remaining(), 0, MAX_BITFIELD_BYTES);
            bitfield = bitfield.asReadOnlyBuffer();
        }
    }

    /** The sender has just verified these pieces too. */
    record Have(Hash256 piecesRoot, int firstPiece, int pieceCount) implements Frame {
        public Have {
            requireRange("first piece", firstPiece, 0, 8 * Holding.MAX_BITFIELD_BYTES);
            requireRange("piece count", pieceCount, 1, 8 * Holding.MAX_BITFIELD_BYTES);
        }

        /** One for each run of neighbours. */
        public static List<Frame> ofAll(Hash256 piecesRoot, BitSet pieces) {
            var runs = new ArrayList<Frame>();
            for (int first = pieces.nextSetBit(0); first >= 0; ) {
                int end = pieces.nextClearBit(first);
                runs.add(new Have(piecesRoot, first, end - first));
                first = pieces.nextSetBit(end);
            }
            return runs;
        }
    }

    /**
     * The sender has given these pieces to another, and wants them fetched there: first copies go to any peer, the others come
     * from each other.
     */
    record Placed(Hash256 piecesRoot, int firstPiece, int pieceCount) implements Frame {
        public Placed {
            requireRange("first piece", firstPiece, 0, 8 * Holding.MAX_BITFIELD_BYTES);
            requireRange("piece count", pieceCount, 1, 8 * Holding.MAX_BITFIELD_BYTES);
        }
    }

    /** Other peers that follow the same file at the sender, and take connections; unasked, and again when there are more. */
    record Followers(Hash256 piecesRoot, List<Contact> contacts) implements Frame {
        public Followers {
            requireRange("contacts", contacts.size(), 1, MAX_CONTACTS);
            contacts = List.copyOf(contacts);
        }
    }

    /** Asks for neighbouring blocks. Blocks are 16 KiB and counted over the whole file; the last may be shorter (BEP 52). */
    record RequestPiece(Hash256 piecesRoot, long firstBlock, int blockCount) implements Frame {
        /** 4 MiB: one request must not fill a peer's send buffer. */
        public static final int MAX_BLOCKS = 256;

        public RequestPiece {
            requireRange("first block", firstBlock, 0, 1L << 46);
            requireRange("block count", blockCount, 1, MAX_BLOCKS);
        }
    }

    /** The blocks asked for, all of them. */
    record PieceData(Hash256 piecesRoot, long firstBlock, ByteBuffer data) implements Frame {
        public static final int MAX_DATA_BYTES = RequestPiece.MAX_BLOCKS * 16 * 1024;

        public PieceData {
            requireRange("first block", firstBlock, 0, 1L << 46);
            requireRange("data size", data.remaining(), 1, MAX_DATA_BYTES);
        }
    }

    /** The blocks asked for won't come. */
    record PieceRefused(Hash256 piecesRoot, long firstBlock, ErrorCode code) implements Frame {}

    /** Withdraws a {@link RequestPiece} that may not have been answered yet. */
    record CancelRequest(Hash256 piecesRoot, long firstBlock, int blockCount) implements Frame {
        public CancelRequest {
            requireRange("first block", firstBlock, 0, 1L << 46);
            requireRange("block count", blockCount, 1, RequestPiece.MAX_BLOCKS);
        }
    }

    // ------------------------------------------------------------------------------------------------ STAGE

    /** Token ids from the coordinator to the first stage, slice after slice. */
    record TokenBatch(BatchHead head, List<Integer> tokens) implements Frame, ToStage {
        public TokenBatch {
            requireRange("stage", head.stage(), 0, 0);
            requireRange("tokens", tokens.size(), head.tokenCount(), head.tokenCount());
            tokens = List.copyOf(tokens);
        }
    }

    /**
     * What one stage hands to the next. Its payload is a header of 32 bytes, the slices, the busy times and the values. The header:
     * pipeline (8), epoch (4), micro-batch (4), stage (2), last stage (2), slices (2), busy times (2), hidden size (4), activation
     * type (2), tokens (2). The values: token count × hidden size, little-endian, row-major.
     *
     * @param busyMicros how long each stage before computed, in order; rounded as the wire rounds them
     */
    record Activation(
            BatchHead head, ActivationType activationType, int hiddenSize, List<Integer> busyMicros, ByteBuffer values)
            implements Frame, ToStage {
        public static final int HEADER_BYTES = 32;
        public static final int MAX_POSITION = 1 << 27;
        public static final int MAX_HIDDEN = 1 << 17;
        public static final int MAX_VALUES_BYTES = 64 * 1024 * 1024;

        public Activation {
            requireRange("hidden size", hiddenSize, 1, MAX_HIDDEN);
            if (!activationType.fits(hiddenSize)) {
                throw new IllegalArgumentException("hidden size is " + hiddenSize + ", for " + activationType
                        + " only multiples of " + ActivationType.BLOCK + " are allowed");
            }
            busyMicros = roundedTimes(busyMicros);
            long size = (long) head.tokenCount() * activationType.sizeBytes(hiddenSize);
            requireRange("values", values.remaining(), size, size);
            requireRange("values", size, 1, MAX_VALUES_BYTES);
        }
    }

    private static List<Integer> roundedTimes(List<Integer> busyMicros) {
        requireRange("busy times", busyMicros.size(), 0, GenerationStarted.MAX_STAGES);
        return busyMicros.stream().map(BusyTimeEncoding::rounded).toList();
    }

    /**
     * A chosen token.
     *
     * @param position of the token in its sequence
     * @param top the likeliest tokens, as many as were asked for, likeliest first
     * @param state with which the next token is chosen, here or elsewhere
     */
    record SampledToken(
            long session, int position, int token, float logProbability, List<TokenLogprob> top, SamplingState state) {
        public SampledToken {
            requireRange("position", position, 0, Activation.MAX_POSITION);
            requireRange("token", token, 0, Integer.MAX_VALUE);
            requireRange("top log probabilities", top.size(), 0, Sampling.MAX_LOGPROBS);
            top = List.copyOf(top);
        }
    }

    /**
     * A micro-batch has passed its last stage, which tells the coordinator what it chose; nothing for the part of a prompt.
     *
     * @param busyMicros how long each stage computed that it passed, in order; rounded as the wire rounds them
     * @param guesses of the draft block, only for slices that asked for them
     */
    record TokensSampled(
            long pipeline,
            Epoch epoch,
            int microBatch,
            List<Integer> busyMicros,
            List<SampledToken> tokens,
            List<Guess> guesses)
            implements Frame, FromStage {
        public static final int MAX_TOKENS = 1024;

        public TokensSampled {
            busyMicros = roundedTimes(busyMicros);
            requireRange("guesses", guesses.size(), 0, Slice.MAX_SLICES);
            guesses = List.copyOf(guesses);
            requireRange("tokens", tokens.size(), 0, MAX_TOKENS);
            tokens = List.copyOf(tokens);
        }

        public TokensSampled(
                long pipeline, Epoch epoch, int microBatch, List<Integer> busyMicros, List<SampledToken> tokens) {
            this(pipeline, epoch, microBatch, busyMicros, tokens, List.of());
        }
    }

    /** The tokens that may follow a session's last chosen one. */
    record Guess(long session, List<Integer> tokens) {
        public Guess {
            requireRange("guessed tokens", tokens.size(), 1, Slice.MAX_DRAFTED);
            tokens.forEach(token -> requireRange("guessed token", token, 0, Integer.MAX_VALUE));
            tokens = List.copyOf(tokens);
        }
    }

    /**
     * How the tokens of a sequence are to be chosen. From the coordinator through all stages to the last one, so that it is there before
     * the first activations are.
     *
     * @param stage the receiver's index in the pipeline; every stage but the last forwards it
     * @param promptSize how many tokens of the sequence were not generated
     * @param state with which the next token is to be chosen
     */
    record OpenSequence(
            long pipeline, Epoch epoch, int stage, long session, int promptSize, SamplingState state, Sampling sampling)
            implements Frame, ToStage {
        public OpenSequence {
            requireRange("stage", stage, 0, GenerationStarted.MAX_STAGES - 1);
            requireRange("prompt size", promptSize, 0, Activation.MAX_POSITION);
        }

        /** As it goes on to the next stage. */
        public OpenSequence next() {
            return new OpenSequence(pipeline, epoch, stage + 1, session, promptSize, state, sampling);
        }
    }

    /**
     * Tokens of a sequence, behind {@link OpenSequence} on the same way, where sampling looks back at them. The last stage adds those
     * that it samples.
     *
     * @param stage the receiver's index in the pipeline; every stage but the last forwards it
     * @param firstPosition of the first token in its sequence, from 0; what was known from there on is replaced
     */
    record SequenceTokens(long pipeline, Epoch epoch, int stage, long session, int firstPosition, List<Integer> tokens)
            implements Frame, ToStage {
        public SequenceTokens {
            requireRange("stage", stage, 0, GenerationStarted.MAX_STAGES - 1);
            requireRange("first position", firstPosition, 0, Activation.MAX_POSITION);
            requireRange("tokens", tokens.size(), 1, BatchHead.MAX_TOKENS);
            tokens = List.copyOf(tokens);
        }

        /** As it goes on to the next stage. */
        public SequenceTokens next() {
            return new SequenceTokens(pipeline, epoch, stage + 1, session, firstPosition, tokens);
        }
    }

    /**
     * The coordinator asks a stage to send once more what it sent of these slices, to a stage that took over behind it. The head's stage is
     * that has logged it; the ones behind, up to the last stage, work on it. Nothing is sampled.
     */
    record Replay(BatchHead head) implements Frame, ToStage {
        public Replay {
            requireRange("last stage", head.lastStage(), head.stage() + 1, GenerationStarted.MAX_STAGES - 1);
        }
    }

    /**
     * Sequences that are no longer needed; from the coordinator to each stage.
     *
     * @param beforeMicroBatch a sequence that a micro-batch of this number or a later one has touched is kept
     */
    record Release(long pipeline, int beforeMicroBatch, List<Long> sessions) implements Frame, ToStage {
        public static final int MAX_SESSIONS = 1024;

        public Release {
            requireRange("sessions", sessions.size(), 1, MAX_SESSIONS);
            sessions = List.copyOf(sessions);
        }
    }

    /**
     * Keys and values of some of a sequence's positions, as the stage that computed them has them; to a node that stands by for the stage.
     * They are final: the sequence has gone on behind them.
     *
     * @param shard pieces root of the file that the layers are of
     * @param layers of the stage that sends them
     * @param firstPosition of a page
     * @param positions how many they are, whole pages
     * @param order in which the sender's kernels add numbers; of others they are no use
     * @param pages as {@code shoal.bridge.kernel.KeyValuePages} seals them
     */
    record KeyValues(
            long pipeline,
            Hash256 shard,
            LayerRange layers,
            long session,
            int firstPosition,
            int positions,
            String order,
            ByteBuffer pages)
            implements Frame, ToStage {
        public static final int MAX_BYTES = 16 * 1024 * 1024;
        public static final int MAX_ORDER_BYTES = 256;

        public KeyValues {
            requireRange("first position", firstPosition, 0, Activation.MAX_POSITION);
            requireRange("positions", positions, 1, Activation.MAX_POSITION - firstPosition);
            requireText("order", order, MAX_ORDER_BYTES);
            requireRange("bytes of pages", pages.remaining(), 1, MAX_BYTES);
        }

        /** The position behind the last one. */
        public int end() {
            return firstPosition + positions;
        }
    }

    /**
     * A part of a snapshot, for a node that stands by. Parts come in order, after the {@link KeyValues} of all earlier positions.
     *
     * @param length of the sequence when the snapshot was taken
     * @param size of the whole snapshot in bytes
     * @param offset of this part in it
     */
    record SnapshotPart(
            long pipeline,
            Hash256 shard,
            LayerRange layers,
            long session,
            int length,
            long size,
            long offset,
            String order,
            ByteBuffer bytes)
            implements Frame, ToStage {
        public static final int MAX_BYTES = 1 << 20;

        public SnapshotPart {
            requireRange("length", length, 1, Activation.MAX_POSITION);
            requireRange("bytes of a part", bytes.remaining(), 1, MAX_BYTES);
            requireRange("size of a snapshot", size, bytes.remaining(), 1L << 40);
            requireRange("offset", offset, 0, size - bytes.remaining());
            requireText("order", order, KeyValues.MAX_ORDER_BYTES);
        }
    }

    /** A stage sends this back to the coordinator unchanged, once it has all that came before it on the stream. */
    record Barrier(long pipeline, Epoch epoch, int stage, int number) implements Frame, ToStage, FromStage {
        public Barrier {
            requireRange("stage", stage, 0, GenerationStarted.MAX_STAGES - 1);
        }
    }

    /** A stage has unfinished work of this pipeline, and its node is making progress. */
    record Computing(long pipeline, Epoch epoch) implements Frame, FromStage {}

    /** The next bytes of frames that a stage sends to its spare in small parts. */
    record CopySlice(ByteBuffer bytes) implements Frame {
        public static final int MAX_BYTES = 1 << 20;
    }

    /** The spare has got the next {@link CopySlice}. */
    record SliceTaken() implements Frame {}

    /**
     * Asks a node to export spans for the work that its stages have done on a sequence since the last such
     * frame. It follows the work, so that the token path carries no trace context.
     *
     * @param withDecode false at the first token, when only the prefill is complete
     */
    record ExportSpans(long pipeline, long session, TraceContext parent, boolean withDecode)
            implements Frame, ToStage {}

    /**
     * The coordinator names to a stage the node that stands by for it, which gets copies of its keys and values while there is nothing
     * better to do.
     *
     * @param to null to stop
     */
    record CopyTo(
            long pipeline, Epoch epoch, int stage, @Nullable Contact to) implements Frame, ToStage {
        public CopyTo {
            requireRange("stage", stage, 0, GenerationStarted.MAX_STAGES - 1);
        }
    }

    /**
     * A stage could not do a micro-batch; to the coordinator. {@link ErrorCode#NOT_FOUND}: it lacks earlier positions of the sessions,
     * which are to be computed again. {@link ErrorCode#LOST}: the next stage is gone.
     *
     * @param sessions those that must not go on; of the micro-batch's others nothing was computed either
     */
    record StageFailed(long pipeline, Epoch epoch, int microBatch, List<Long> sessions, ErrorCode code, String message)
            implements Frame, FromStage {
        public StageFailed {
            requireRange("sessions", sessions.size(), 0, Slice.MAX_SLICES);
            requireText("message", message, MAX_TEXT_BYTES);
            sessions = List.copyOf(sessions);
        }
    }

    /**
     * From a coordinator to a stage that has sent an {@link ExpertReport}, which answers with another.
     *
     * @param announced experts to prefetch, the likeliest first
     * @param finished a session whose usage is wanted; 0 for none
     */
    record ExpertWish(long pipeline, Epoch epoch, int stage, List<ExpertId> announced, long finished)
            implements Frame, ToStage {
        public ExpertWish {
            requireRange("stage", stage, 0, GenerationStarted.MAX_STAGES - 1);
            requireRange("experts", announced.size(), 0, ExpertReport.MAX_EXPERTS);
            announced = List.copyOf(announced);
        }
    }

    /**
     * From a stage that pages experts to a coordinator.
     *
     * @param resumed sessions that were told {@link ErrorCode#WAITING}, and whose experts have come
     * @param usage of the session {@code finished}, the most used first
     */
    record ExpertReport(
            long pipeline,
            Epoch epoch,
            int stage,
            ExpertCounts counts,
            List<Long> resumed,
            long finished,
            List<ExpertUse> usage)
            implements Frame, FromStage {
        public static final int MAX_EXPERTS = 8192;

        public ExpertReport {
            requireRange("stage", stage, 0, GenerationStarted.MAX_STAGES - 1);
            requireRange("sessions", resumed.size(), 0, Slice.MAX_SLICES);
            requireRange("experts", usage.size(), 0, MAX_EXPERTS);
            resumed = List.copyOf(resumed);
            usage = List.copyOf(usage);
        }
    }

    /** Texts on their way through an embedding model. @param input little-endian: 32-bit token ids for stage 0, else an F32 row for each token */
    record Embed(TextBatchHead head, ByteBuffer input) implements Frame, ToStage {
        public Embed {
            requireRange("input", input.remaining(), 1, Activation.MAX_VALUES_BYTES);
        }
    }

    /** The last stage's answer to {@link Embed}. @param vectors one for each text, little-endian F32 */
    record Embedded(long pipeline, Epoch epoch, int batch, ByteBuffer vectors) implements Frame, FromStage {
        public Embedded {
            requireRange("vectors", vectors.remaining(), 1, Activation.MAX_VALUES_BYTES);
        }
    }

    /** A stage could not compute an {@link Embed}. */
    record EmbedFailed(long pipeline, Epoch epoch, int batch, ErrorCode code, String message)
            implements Frame, FromStage {
        public EmbedFailed {
            requireText("message", message, MAX_TEXT_BYTES);
        }
    }

    // ------------------------------------------------------------------------------------------------ WATCH

    /**
     * A heartbeat: a coordinator asks a machine whether it is alive.
     *
     * @param epoch the newest that the asker gave out; a node does not obey an asker whose epoch is older than another's
     * @param number counts the questions on this stream
     */
    record Beat(Epoch epoch, int number) implements Frame {
        public Beat {
            requireRange("number", number, 0, Integer.MAX_VALUE);
        }
    }

    /**
     * The answer, or, unasked, the news that the machine's availability has changed.
     *
     * @param number of the beat that it answers; that of the last one if it was not asked for
     * @param epoch the newest that the machine heard of, from whomever
     * @param wirePort TCP port that takes connections for as long as the process lives, 0 for none
     */
    record BeatBack(int number, Epoch epoch, Availability availability, int wirePort) implements Frame {
        public BeatBack {
            requireRange("number", number, 0, Integer.MAX_VALUE);
            requireRange("wire port", wirePort, 0, 65_535);
        }
    }

    /**
     * Asks a node which coordinator of a model it backs.
     *
     * @param claim null unless the sender leads; a leader that sends none has stepped down
     */
    record AskLease(Hash256 model, @Nullable LeaseClaim claim) implements Frame {}

    /**
     * A leader's claim to a node's lease.
     *
     * @param seniority the term in which it took over
     * @param settled whether it has a pipeline, and has neither started nor woken just now
     * @param dead a leader whose process it has seen end, so that its lease need not run out; or null
     */
    record LeaseClaim(
            int term,
            int seniority,
            boolean settled,
            @Nullable NodeId dead) {
        public LeaseClaim {
            requireRange("seniority", seniority, 1, term);
        }
    }

    /**
     * The answer to {@link AskLease}.
     *
     * @param holder the coordinator that the node backs, or null; seniority and settled are from its last claim
     * @param silenceMillis since that claim
     * @param fence the latest term in which the node has backed another than the asker, or an earlier process of it
     */
    record Lease(@Nullable NodeId holder, int seniority, boolean settled, long silenceMillis, int fence)
            implements Frame {
        public Lease {
            requireRange("seniority", seniority, 0, Integer.MAX_VALUE);
            requireRange("silence", silenceMillis, 0, Varint.MAX);
            requireRange("fence", fence, 0, Integer.MAX_VALUE);
        }
    }

    /** To a machine that wants to leave or to rest: nothing is computed on it any more. */
    record Relieved(Epoch epoch) implements Frame {}

    /** A machine's owner wants it for something else, or gives it back. */
    record Rest(boolean rest) implements Frame {}

    /**
     * To the owner: it is so.
     *
     * @param relieved whether its coordinators have taken their work back; false if none answered in time
     */
    record Rested(Availability availability, boolean relieved) implements Frame {}

    // --------------------------------------------------------------------------------------------- GENERATE

    /**
     * Asks the coordinator to go on with a text. The prompt is taken raw, special tokens in it are recognised.
     *
     * @param stop texts before which the generation ends; they are not told
     */
    record Generate(String prompt, int maxTokens, Sampling sampling, List<String> stop) implements Frame {
        public static final int MAX_PROMPT_BYTES = 4 * 1024 * 1024;
        public static final int MAX_TOKENS = 1 << 20;
        public static final int MAX_STOPS = 16;
        public static final int MAX_STOP_BYTES = 256;

        public Generate {
            requireText("prompt", prompt, MAX_PROMPT_BYTES);
            requireRange("max tokens", maxTokens, 1, MAX_TOKENS);
            requireRange("stop texts", stop.size(), 0, MAX_STOPS);
            stop = List.copyOf(stop);
            for (String text : stop) {
                requireText("stop text", text, MAX_STOP_BYTES);
                if (text.isEmpty()) {
                    throw new IllegalArgumentException("a stop text is empty");
                }
            }
        }

        /** Without stop texts. */
        public Generate(String prompt, int maxTokens, Sampling sampling) {
            this(prompt, maxTokens, sampling, List.of());
        }

        public Generate withSampling(Sampling other) {
            return new Generate(prompt, maxTokens, other, stop);
        }
    }

    /**
     * Asks a coordinator what it does at present.
     *
     * @param model the root of the model that is meant, where a machine coordinates several; null or zeros for its first
     */
    record AskDuty(@Nullable Hash256 model) implements Frame {
        public AskDuty {
            model = Hash256.ZERO.equals(model) ? null : model;
        }

        public AskDuty() {
            this(null);
        }
    }

    /**
     * The answer to {@link AskDuty}.
     *
     * @param model its root; zero while the coordinator has not found it
     * @param reason why requests are refused or wait; else empty
     */
    record OnDuty(Hash256 model, Duty duty, String reason) implements Frame {
        public OnDuty {
            requireText("reason", reason, MAX_TEXT_BYTES);
        }
    }

    /** The {@link Generate} that follows on this stream goes on behind these tokens, and is told each {@link TokenContext}. */
    record Resume(Progress progress) implements Frame {
        public static final int MAX_BYTES = 32 << 20;
    }

    /** What a {@link Resume} needs beside the tokens. It holds for the {@link GeneratedToken}s that follow, until the next one. */
    record TokenContext(Provenance provenance, SamplingState state) implements Frame {}

    /** One stage of a running generation. */
    record StageEntry(NodeId node, LayerRange layers) {}

    /** The generation has begun: the prompt's token ids, and the stages that answer. */
    record GenerationStarted(List<Integer> promptTokens, List<StageEntry> stages) implements Frame {
        public static final int MAX_STAGES = 1024;

        public GenerationStarted {
            requireRange("prompt tokens", promptTokens.size(), 0, Generate.MAX_PROMPT_BYTES);
            requireRange("stages", stages.size(), 1, MAX_STAGES);
            promptTokens = List.copyOf(promptTokens);
            stages = List.copyOf(stages);
        }
    }

    /**
     * One more token. The text is what can be shown now: it may be empty while a character, or a stop text, is not whole yet.
     *
     * @param logProbability of the token by the model
     * @param top the likeliest tokens, as many as were asked for, likeliest first
     * @param bytes what the token stands for, then each of the likeliest; none if none of these were asked for
     */
    record GeneratedToken(int token, String text, float logProbability, List<TokenLogprob> top, List<ByteBuffer> bytes)
            implements Frame {
        /** Longer tokens are cut. */
        public static final int MAX_TOKEN_BYTES = 512;

        public GeneratedToken {
            int known = top.isEmpty() ? 0 : 1 + top.size();
            requireRange("tokens with bytes", bytes.size(), known, known);
            bytes.forEach(each -> requireRange("bytes of a token", each.remaining(), 0, MAX_TOKEN_BYTES));
            bytes = bytes.stream().map(ByteBuffer::asReadOnlyBuffer).toList();
            requireText("text", text, MAX_TEXT_BYTES * 16);
            requireRange("top log probabilities", top.size(), 0, Sampling.MAX_LOGPROBS);
            top = List.copyOf(top);
        }
    }

    /** Why a generation ended. */
    enum StopReason {
        LENGTH,
        EOS,
        /** A stop text came. */
        STOP
    }

    /**
     * The end of a generation.
     *
     * @param text what was held back of the last characters
     * @param firstTokenMicros from the request's arrival to the first token
     * @param totalMicros from the request's arrival to the last token
     */
    record GenerationDone(StopReason stopped, String text, long firstTokenMicros, long totalMicros, boolean exact)
            implements Frame {
        public GenerationDone {
            requireText("text", text, MAX_TEXT_BYTES * 16);
        }
    }

    /**
     * How would layers be placed now, and what is each node worth?
     *
     * @param sequences for how many at once; {@link #AS_CONFIGURED} for what the coordinator is set to
     */
    record AskPlan(int sequences) implements Frame {
        public static final int AS_CONFIGURED = -1;
        public static final int MAX_SEQUENCES = 65_536;

        public AskPlan {
            requireRange("sequences", sequences, AS_CONFIGURED, MAX_SEQUENCES);
        }
    }

    /** The answer to {@link AskPlan}: a JSON object, as {@code PlanReport} tells it. */
    record Plan(String json) implements Frame {
        public static final int MAX_BYTES = 1 << 20;

        public Plan {
            requireText("plan", json, MAX_BYTES);
        }
    }

    /** A client that hears nothing asks why.  */
    record AskWaiting() implements Frame {}

    /** @param reason why no request can go on until a node joins; empty if that is not so */
    record Waiting(String reason) implements Frame {
        public Waiting {
            requireText("reason", reason, MAX_TEXT_BYTES);
        }
    }

    /** Asks which sampling settings the coordinator's model recommends. */
    record AskSampling() implements Frame {}

    /** The answer to {@link AskSampling}. */
    record SamplingDefaults(SamplingValues recommended) implements Frame {}

    // ---------------------------------------------------------------------------------------------- JOURNAL

    /** A coordinator that stands by wants to hear of the answers of a model. @param model pieces root of the whole model */
    record FollowJournal(Hash256 model) implements Frame {}

    /**
     * The answer: this coordinator works for the model. What is under way comes now, then what happens.
     *
     * @param term under which it works; a later one outranks it
     */
    record JournalOpened(int term) implements Frame {
        public JournalOpened {
            requireRange("term", term, 1, Integer.MAX_VALUE);
        }
    }

    /** From here on these compute. @param order names the order in which they add numbers: alike means the same bits */
    record JournalPlaced(String order, List<StageEntry> stages) implements Frame {
        public JournalPlaced {
            requireText("order", order, MAX_TEXT_BYTES);
            requireRange("stages", stages.size(), 1, GenerationStarted.MAX_STAGES);
            stages = List.copyOf(stages);
        }
    }

    /**
     * An answer that was begun, with all that is needed to go on with it elsewhere.
     *
     * @param id by which its client knows it
     * @param form how it is told to the client; the HTTP server's own words
     * @param user the client's address
     * @param prompt token ids
     * @param maxTokens how many may be generated
     * @param stop texts before which it ends
     * @param chances whether log probabilities are told
     * @param continuation what part of a reply the prompt ends in, as the reply's decoder names it
     * @param tools the signatures that the decoder needs, as JSON
     */
    record JournalBegun(
            String id,
            String form,
            String user,
            List<Integer> prompt,
            int maxTokens,
            Sampling sampling,
            List<String> stop,
            boolean chances,
            String continuation,
            String tools)
            implements Frame {
        public JournalBegun {
            requireText("id", id, MAX_TEXT_BYTES);
            requireText("form", form, MAX_TEXT_BYTES);
            requireText("continuation", continuation, MAX_TEXT_BYTES);
            requireText("tools", tools, Sampling.MAX_GRAMMAR_BYTES);
            requireText("user", user, MAX_TEXT_BYTES);
            requireRange("prompt tokens", prompt.size(), 1, Generate.MAX_PROMPT_BYTES);
            requireRange("max tokens", maxTokens, 1, Generate.MAX_TOKENS);
            requireRange("stop texts", stop.size(), 0, Generate.MAX_STOPS);
            prompt = List.copyOf(prompt);
            stop = List.copyOf(stop);
        }
    }

    /** The answer's next token. @param state with which the one behind it is chosen */
    record JournalToken(String id, int token, float logProbability, List<TokenLogprob> top, SamplingState state)
            implements Frame {
        public JournalToken {
            requireText("id", id, MAX_TEXT_BYTES);
            requireRange("token", token, 0, Integer.MAX_VALUE);
            requireRange("top log probabilities", top.size(), 0, Sampling.MAX_LOGPROBS);
            top = List.copyOf(top);
        }
    }

    /** The answer is whole, or no client wants it any more. @param whole whether it is to be told once more if asked for */
    record JournalEnded(String id, boolean whole, StopReason reason) implements Frame {
        public JournalEnded {
            requireText("id", id, MAX_TEXT_BYTES);
        }
    }

    /** So many frames behind {@link JournalOpened} have come; what a client is told waits for this. */
    record JournalHeard(long frames) implements Frame {
        public JournalHeard {
            requireRange("frames", frames, 0, Varint.MAX);
        }
    }

    // ------------------------------------------------------------------------------------------------- DOOR

    /**
     * An HTTP request that another coordinator is to answer.
     *
     * @param method GET or POST
     * @param path with its query
     * @param lastEventId as the header of that name, empty for none
     * @param user the machine that asked
     */
    record DoorAsk(String method, String path, String lastEventId, String user, ByteBuffer body) implements Frame {
        public static final int MAX_BODY_BYTES = 32 << 20;
        public static final int MAX_PATH_BYTES = 8 * 1024;

        public DoorAsk {
            requireText("method", method, 16);
            requireText("path", path, MAX_PATH_BYTES);
            requireText("last event", lastEventId, MAX_TEXT_BYTES);
            requireText("user", user, MAX_TEXT_BYTES);
            requireRange("body", body.remaining(), 0, MAX_BODY_BYTES);
        }
    }

    /** A part of an exchange with a machine that owns its client's answer. */
    record DoorMessage(ByteBuffer message) implements Frame {
        public static final int MAX_BYTES = 96 << 20;

        public DoorMessage {
            requireRange("bytes of a message", message.remaining(), 1, MAX_BYTES);
        }
    }

    /** Gives the trace of the {@link DoorAsk} that follows. */
    record DoorTrace(TraceContext parent) implements Frame {}

    /** The answer begins. @param contentType as the header of that name, empty for none */
    record DoorHead(int status, String contentType) implements Frame {
        public DoorHead {
            requireRange("status", status, 100, 599);
            requireText("content type", contentType, MAX_TEXT_BYTES);
        }
    }

    /** More of the answer; it ends with the stream. */
    record DoorBytes(ByteBuffer bytes) implements Frame {
        public static final int MAX_BYTES = 64 * 1024;

        public DoorBytes {
            requireRange("bytes", bytes.remaining(), 0, MAX_BYTES);
        }
    }

    /**
     * Asks a relay to pass packets on for the sender, as long as this stream stays open.
     *
     * @param salt {@link Hash256#ZERO} to be found by the node id. A process that takes no connections sends random bytes, so that it
     *     does not take the place of another one with the same key.
     */
    record RelayRegister(Hash256 salt) implements Frame {}

    /**
     * The relay agrees.
     *
     * @param ticket names the registration in datagrams
     * @param key authenticates the datagrams that bind the ticket to an address
     */
    record RelayRegistered(long ticket, Hash256 key) implements Frame {}

    /**
     * Asks a relay to open a second UDP port, and to wait there for a datagram with the nonce.
     *
     * @param knock whether the relay first sends that datagram from there to the address that this connection comes from
     */
    record RelayCheck(long nonce, boolean knock) implements Frame {}

    /** The relay waits on this port, and has knocked from it if it was asked to. */
    record RelayChecking(int port) implements Frame {
        public RelayChecking {
            requireRange("port", port, 1, 65_535);
        }
    }

    /** The address from which the nonce came to the relay's second port. */
    record RelayChecked(Endpoint observed) implements Frame {}

    /**
     * Tells the peer of a link where direct paths may lead. It is sent again when the addresses change.
     *
     * @param key authenticates the sender's probes and answers
     * @param salt as in the sender's {@link RelayRegister}
     * @param own the addresses of the sender's network interfaces
     * @param outer the addresses that routers give the sender
     */
    record PathOffer(Hash256 key, Hash256 salt, List<Endpoint> own, List<Endpoint> outer) implements Frame {
        public PathOffer {
            requireRange("own addresses", own.size(), 0, Contact.MAX_ENDPOINTS);
            requireRange("outer addresses", outer.size(), 0, Contact.MAX_ENDPOINTS);
            own = List.copyOf(own);
            outer = List.copyOf(outer);
        }
    }

    /** Both sides of a link begin to probe the other's outer addresses at this time of the receiver's clock. */
    record PunchAt(long nanos) implements Frame {}

    /** Asks the peer to open a TCP connection to an address of the sender. */
    record DialBack(Endpoint address) implements Frame {}

    /**
     * @param failure why the connection was not made; empty if it was
     * @param bus the address of the answering machine's own event bus
     */
    record DialedBack(String failure, Endpoint bus) implements Frame {
        public DialedBack {
            requireText("failure", failure, MAX_TEXT_BYTES);
        }
    }

    /** A coordinator asks whether a node may be woken. The answer is a {@link WakeOffer}, or a {@link WakeDone} that says no. */
    record AskWakeOffer() implements Frame {}

    /** The MAC address that a magic packet must name, and the IPv4 subnet in which it must be sent. */
    record WakeOffer(long mac, int network, int prefixLength) implements Frame {
        public static final int MIN_PREFIX = 8;
        public static final int MAX_PREFIX = 30;

        public WakeOffer {
            requireRange("MAC address", mac, 0, (1L << 48) - 1);
            requireRange("prefix length", prefixLength, MIN_PREFIX, MAX_PREFIX);
        }

        public String macText() {
            return HexFormat.ofDelimiter(":")
                    .formatHex(ByteBuffer.allocate(8).putLong(mac).array(), 2, 8);
        }
    }

    /** A coordinator asks for a magic packet, which the receiver sends only if it is in that subnet. */
    record WakeNeighbour(WakeOffer sleeper) implements Frame {}

    /** The last frame of an answer: whether the packet was sent, or whether woken nodes have made the swarm ready. */
    record WakeDone(boolean succeeded) implements Frame {}

    /** A request needs the nodes of this coordinator. */
    record NeedNodes() implements Frame {}

    /** Why a {@link NeedNodes} waits. */
    record WakingNodes(String reason) implements Frame {
        public WakingNodes {
            requireText("reason", reason, MAX_TEXT_BYTES);
        }
    }

    // --------------------------------------------------------------------------------------- PREFIX, PREFILL

    /** One {@code shoal.codec.prefix.PrefixMessage}. */
    record Prefix(ByteBuffer message) implements Frame {
        public static final int MAX_BYTES = 3 << 20;

        public Prefix {
            requireRange("bytes of a message", message.remaining(), 1, MAX_BYTES);
        }
    }

    /** One {@code shoal.codec.prefix.PrefillMessage}. */
    record Prefill(ByteBuffer message) implements Frame {
        public static final int MAX_BYTES = 5 << 20;

        public Prefill {
            requireRange("bytes of a message", message.remaining(), 1, MAX_BYTES);
        }
    }

    // ------------------------------------------------------------------------------------------------ GROUP

    /** A question or an answer that sets up tensor parallelism, as {@code shoal.codec.group.GroupCodec} writes it. */
    record Group(ByteBuffer message) implements Frame {
        public static final int MAX_BYTES = 1 << 20;

        public Group {
            requireRange("bytes of a message", message.remaining(), 1, MAX_BYTES);
        }
    }

    // ------------------------------------------------------------------------------------------------ AUDIT

    /** A question or an answer about a stage's work, as {@code shoal.codec.audit.AuditCodec} writes it. */
    record Audit(ByteBuffer message) implements Frame {
        public static final int MAX_BYTES = 16 << 20;

        public Audit {
            requireRange("bytes of a message", message.remaining(), 1, MAX_BYTES);
        }
    }

    /** The {@link Generate} that follows on this stream is to get a {@link Receipt} before its {@link GenerationDone}. */
    record WantReceipt() implements Frame {}

    /** An answer's signed receipt, as the JSON that {@code shoal verify} reads. */
    record Receipt(String json) implements Frame {
        public static final int MAX_BYTES = 64 << 20;

        public Receipt {
            requireText("receipt", json, MAX_BYTES);
        }
    }

    // ---------------------------------------------------------------------------------------------- COMMAND

    /** A request, its reply, or a broadcast, as the event bus would carry it. */
    record Envelope(String json) implements Frame {
        public static final int MAX_BYTES = 64 * 1024;

        public Envelope {
            requireText("envelope", json, MAX_BYTES);
        }
    }

    // ---------------------------------------------------------------------------------------------- MEMBERS

    /**
     * Asks the owner for a membership of the connection's key.
     *
     * @param ticket the secret of an invitation code
     * @param standbyBytes how large a model the machine would keep whole in order to stand by; 0 for none
     * @param addresses where the machine's node will listen
     */
    record Redeem(ByteBuffer ticket, String name, long standbyBytes, boolean reachable, List<Endpoint> addresses)
            implements Frame {
        public static final int TICKET_BYTES = 10;
        public static final int MAX_NAME_BYTES = 128;

        public Redeem {
            requireRange("ticket size", ticket.remaining(), TICKET_BYTES, TICKET_BYTES);
            requireText("name", name, MAX_NAME_BYTES);
            requireRange("standby bytes", standbyBytes, 0, Varint.MAX);
            requireRange("endpoints", addresses.size(), 0, Contact.MAX_ENDPOINTS);
            addresses = List.copyOf(addresses);
        }
    }

    /** The answer to {@link Redeem}: the signed membership, and the roster that lists it. */
    record Admitted(ByteBuffer membership, RosterNews roster) implements Frame {
        public static final int MAX_MEMBERSHIP_BYTES = 1024;

        public Admitted {
            requireRange("membership size", membership.remaining(), 1, MAX_MEMBERSHIP_BYTES);
        }
    }

    /**
     * The newest signed roster that the sender has; the answer is the receiver's.
     *
     * @param epochSeconds the sender's clock
     */
    record RosterNews(ByteBuffer signed, long epochSeconds) implements Frame {
        public static final int MAX_BYTES = 1 << 20;

        /** The end of the year 9999. */
        public static final long MAX_SECONDS = 253_402_300_799L;

        public RosterNews {
            requireRange("roster size", signed.remaining(), 1, MAX_BYTES);
            requireRange("time", epochSeconds, 0, MAX_SECONDS);
        }
    }

    /** A machine's part in loading on demand, which is answered with the receiver's. */
    record Residency(ByteBuffer report) implements Frame {
        public static final int MAX_BYTES = 1 << 20;

        public Residency {
            requireRange("bytes of a report", report.remaining(), 1, MAX_BYTES);
        }
    }

    /** What a user asks of the process on the same machine, or a member of the owner, as one JSON object; and its answer. */
    record Order(String json) implements Frame {
        public static final int MAX_BYTES = 1 << 20;

        public Order {
            requireText("order", json, MAX_BYTES);
        }
    }

    /**
     * A question and its answer alike.
     *
     * @param digest the SHA-256 of the sender's list
     * @param disk the sender's {@code shoal.codec.models.DiskMessage}
     */
    record Models(Hash256 digest, ByteBuffer disk) implements Frame {
        public static final int MAX_BYTES = 8 << 20;

        public Models {
            requireRange("bytes of a report", disk.remaining(), 0, MAX_BYTES);
        }
    }

    /** A step in the exchange of a swarm's records, which is answered in kind. */
    record Records(ByteBuffer message) implements Frame {
        public static final int MAX_BYTES = 16 << 20;

        public Records {
            requireRange("bytes of records", message.remaining(), 1, MAX_BYTES);
        }
    }

    /** A question or an answer by which a pull brings layers to their machines, as {@code codec.models.Delivery} writes it. */
    record Delivery(ByteBuffer message) implements Frame {
        public static final int MAX_BYTES = 1 << 18;

        public Delivery {
            requireRange("bytes of a message", message.remaining(), 1, MAX_BYTES);
        }
    }

    // ------------------------------------------------------------------------------------------------- WORK

    /** What the sender is doing, until the next such frame or the stream's end. */
    record Work(Set<Urgency> underWay) implements Frame {
        public Work {
            underWay = Set.copyOf(underWay);
        }

        int bits() {
            return underWay.stream().mapToInt(each -> 1 << each.ordinal()).sum();
        }

        static Work ofBits(int bits) {
            return new Work(Stream.of(Urgency.values())
                    .filter(each -> (bits >> each.ordinal() & 1) == 1)
                    .collect(Collectors.toSet()));
        }
    }

    // ---------------------------------------------------------------------------------------------- EXPERTS

    /** Asks for {@link ExpertsHeld} now and at every change. It may be sent again, to see whether the peer still answers. */
    record FollowExperts(Hash256 piecesRoot, int pieceLength) implements Frame {}

    /**
     * One bit for each expert of the file, layer after layer, the lowest bit of a byte first.
     *
     * @param order of its sums; empty if it computes no experts for the reader
     */
    record ExpertsHeld(String order, ByteBuffer inMemory, ByteBuffer onDisk) implements Frame {
        public static final int MAX_BITS_BYTES = 128 << 10;

        public ExpertsHeld {
            requireText("order", order, MAX_TEXT_BYTES);
            requireRange("bytes of experts in memory", inMemory.remaining(), 0, MAX_BITS_BYTES);
            requireRange("bytes of experts on disk", onDisk.remaining(), 0, MAX_BITS_BYTES);
        }
    }

    /** Asks for one expert, on a stream of its own. */
    record RequestExpert(Hash256 piecesRoot, int layer, int expert) implements Frame {}

    /** The next bytes of an expert's parts, each between the margins that prove it. */
    record ExpertData(boolean fromMemory, ByteBuffer bytes) implements Frame {
        public static final int MAX_BYTES = 256 << 10;

        public ExpertData {
            requireRange("bytes of an expert", bytes.remaining(), 1, MAX_BYTES);
        }
    }

    /** Asks the followed peer to compute an expert. @param rows little-endian F32 */
    record RunExpert(int number, int layer, int expert, ByteBuffer rows) implements Frame {
        public static final int MAX_BYTES = 2 << 20;

        public RunExpert {
            requireRange("bytes of rows", rows.remaining(), Float.BYTES, MAX_BYTES);
            requireRange("bytes after the last value", rows.remaining() % Float.BYTES, 0, 0);
        }
    }

    /** @param rows as many bytes as were sent, or none if the peer declines */
    record ExpertResult(int number, ByteBuffer rows) implements Frame {
        public ExpertResult {
            requireRange("bytes of rows", rows.remaining(), 0, RunExpert.MAX_BYTES);
        }
    }

    // ---------------------------------------------------------------------------------------------- PICTURE

    /** Asks for the vectors of a picture that is resized already. @param projector the node fetches it if it must */
    record EncodePicture(FileEntry projector, int width, int height, ByteBuffer rgb) implements Frame {
        public static final int MAX_BYTES = 48 << 20;

        public EncodePicture {
            requireRange("width", width, 1, MAX_BYTES);
            requireRange("height", height, 1, MAX_BYTES / 3 / width);
            requireRange("bytes of pixels", rgb.remaining(), 3L * width * height, 3L * width * height);
        }
    }

    /** The next part of the answer to {@link EncodePicture}. @param values little-endian F32 */
    record PictureVectors(ByteBuffer values) implements Frame {
        public static final int MAX_BYTES = 1 << 20;

        public PictureVectors {
            requireRange("bytes of vectors", values.remaining(), Float.BYTES, MAX_BYTES);
            requireRange("bytes after the last value", values.remaining() % Float.BYTES, 0, 0);
        }
    }

    /**
     * What the first stage must know of pictures for some tokens of the {@link TokenBatch} that follows on the same stream.
     *
     * @param firstRow counted through the micro-batch's tokens
     * @param width values in a row; the stage's other values, and all rows that are not sent, are zero
     * @param values little-endian F32
     */
    record PictureRows(long pipeline, Epoch epoch, int microBatch, int firstRow, int width, ByteBuffer values)
            implements Frame, ToStage {
        public static final int MAX_BYTES = 2 << 20;

        public PictureRows {
            requireRange("first row", firstRow, 0, BatchHead.MAX_TOKENS - 1);
            requireRange("width", width, 1, Activation.MAX_HIDDEN);
            requireRange("bytes of rows", values.remaining(), 1, MAX_BYTES);
            requireRange("bytes after the last row", values.remaining() % (Float.BYTES * width), 0, 0);
        }

        public int rowCount() {
            return values.remaining() / (Float.BYTES * width);
        }
    }
}
