package shoal.codec.wire;

import static shoal.codec.wire.FrameDecoder.readFlag;
import static shoal.codec.wire.FrameDecoder.readFloat;
import static shoal.codec.wire.FrameDecoder.readList;
import static shoal.codec.wire.FrameDecoder.readSampling;
import static shoal.codec.wire.FrameEncoder.putFloat;
import static shoal.codec.wire.FrameEncoder.putSampling;
import static shoal.codec.wire.FrameFields.putTop;
import static shoal.codec.wire.FrameFields.readEpoch;
import static shoal.codec.wire.FrameFields.readTokens;
import static shoal.codec.wire.FrameFields.readTop;

import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Epoch;
import shoal.codec.base.MalformedException;
import shoal.codec.base.Varint;

/** Reads and writes the frames of micro-batches on their way through the stages, and of their audits and groups. */
final class BatchFrameCodec implements PayloadCodec {
    static final BatchFrameCodec INSTANCE = new BatchFrameCodec();

    private BatchFrameCodec() {}

    @Override
    public Frame read(FrameType type, ByteCursor c) {
        return switch (type) {
            case TOKEN_BATCH -> new BatchFrame.TokenBatch(readHead(c), readTokens(c, "tokens", BatchHead.MAX_TOKENS));
            case ACTIVATION -> readActivation(c);
            case TOKENS_SAMPLED ->
                new BatchFrame.TokensSampled(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readInt("micro-batch"),
                        readTimes(c, c.readCount("busy times", GenerationFrame.GenerationStarted.MAX_STAGES, 2)),
                        readList(c, "tokens", BatchFrame.TokensSampled.MAX_TOKENS, 25, () -> readSampled(c)),
                        readGuesses(c));
            case OPEN_SEQUENCE ->
                new BatchFrame.OpenSequence(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readUnsignedShort("stage"),
                        c.readLong("session"),
                        c.readInt("prompt size"),
                        new SamplingState(readFloat(c, "mu")),
                        readSampling(c));
            case SEQUENCE_TOKENS ->
                new BatchFrame.SequenceTokens(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readUnsignedShort("stage"),
                        c.readLong("session"),
                        c.readInt("first position"),
                        readTokens(c, "tokens", BatchHead.MAX_TOKENS));
            case REPLAY -> new BatchFrame.Replay(readHead(c));
            case RELEASE ->
                new BatchFrame.Release(
                        c.readLong("pipeline"),
                        c.readInt("micro-batch"),
                        readList(c, "sessions", BatchFrame.Release.MAX_SESSIONS, 8, () -> c.readLong("session")));
            case EXPORT_SPANS ->
                new BatchFrame.ExportSpans(
                        c.readLong("pipeline"), c.readLong("session"), TraceContext.read(c), readFlag(c, "decode"));
            case COMPUTING -> new BatchFrame.Computing(c.readLong("pipeline"), readEpoch(c));
            case BARRIER ->
                new BatchFrame.Barrier(
                        c.readLong("pipeline"), readEpoch(c), c.readUnsignedShort("stage"), c.readInt("number"));
            case STAGE_FAILED ->
                new BatchFrame.StageFailed(
                        c.readLong("pipeline"),
                        readEpoch(c),
                        c.readInt("micro-batch"),
                        readList(c, "sessions", Slice.MAX_SLICES, 8, () -> c.readLong("session")),
                        ErrorCode.ofNumber(c.readVarint("error code", 0, Varint.MAX)),
                        c.readText("message", Frame.MAX_TEXT_BYTES));
            case AUDIT -> new BatchFrame.Audit(c.readSlice("message", c.remaining()));
            case GROUP -> new BatchFrame.Group(c.readSlice("message", c.remaining()));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case BatchFrame.TokenBatch f -> {
                putHead(w, f.head());
                w.putVarint(f.tokens().size());
                f.tokens().forEach(w::putVarint);
            }
            case BatchFrame.Activation f -> {
                BatchHead head = f.head();
                w.putLong(head.pipeline()).putInt(head.epoch().number()).putInt(head.number());
                w.putShort(head.stage()).putShort(head.lastStage());
                w.putShort(head.slices().size()).putShort(f.busyMicros().size());
                w.putInt(f.hiddenSize()).putShort(f.activationType().number()).putShort(head.tokenCount());
                head.slices().forEach(slice -> putSlice(w, slice));
                f.busyMicros().forEach(micros -> w.putShort(BusyTimeEncoding.toShort(micros)));
            }
            case BatchFrame.TokensSampled f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putInt(f.microBatch());
                w.putVarint(f.busyMicros().size());
                f.busyMicros().forEach(micros -> w.putShort(BusyTimeEncoding.toShort(micros)));
                w.putVarint(f.tokens().size());
                for (SessionToken token : f.tokens()) {
                    w.putLong(token.session()).putInt(token.position()).putInt(token.token());
                    putFloat(w, token.logProbability());
                    putTop(w, token.top());
                    putFloat(w, token.state().mu());
                }
                putGuesses(w, f.guesses());
            }
            case BatchFrame.OpenSequence f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putShort(f.stage());
                w.putLong(f.session()).putInt(f.promptSize());
                putFloat(w, f.state().mu());
                putSampling(w, f.sampling());
            }
            case BatchFrame.SequenceTokens f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putShort(f.stage());
                w.putLong(f.session())
                        .putInt(f.firstPosition())
                        .putVarint(f.tokens().size());
                f.tokens().forEach(w::putVarint);
            }
            case BatchFrame.Replay f -> putHead(w, f.head());
            case BatchFrame.ExportSpans f -> {
                f.parent().write(w.putLong(f.pipeline()).putLong(f.session()));
                w.putByte(f.withDecode() ? 1 : 0);
            }
            case BatchFrame.Computing f ->
                w.putLong(f.pipeline()).putInt(f.epoch().number());
            case BatchFrame.Barrier f ->
                w.putLong(f.pipeline())
                        .putInt(f.epoch().number())
                        .putShort(f.stage())
                        .putInt(f.number());
            case BatchFrame.Release f -> {
                w.putLong(f.pipeline())
                        .putInt(f.beforeMicroBatch())
                        .putVarint(f.sessions().size());
                f.sessions().forEach(w::putLong);
            }
            case BatchFrame.StageFailed f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putInt(f.microBatch());
                w.putVarint(f.sessions().size());
                f.sessions().forEach(w::putLong);
                w.putVarint(f.code().number()).putText(f.message());
            }
            case BatchFrame.Audit _ -> {}
            case BatchFrame.Group _ -> {}
            default -> throw misplaced(frame.type());
        }
    }

    private static BatchFrame.Activation readActivation(ByteCursor c) {
        long pipeline = c.readLong("pipeline");
        Epoch epoch = readEpoch(c);
        int number = c.readInt("micro-batch");
        int stage = c.readUnsignedShort("stage");
        int lastStage = c.readUnsignedShort("last stage");
        int slices = readShortCount(c, "slices", Slice.MAX_SLICES);
        int times = readShortCount(c, "busy times", GenerationFrame.GenerationStarted.MAX_STAGES);
        int hidden = c.readInt("hidden size");
        ActivationType type = ActivationType.ofNumber(c.readUnsignedShort("activation type"));
        int tokens = c.readUnsignedShort("tokens");
        var head = new BatchHead(pipeline, epoch, number, stage, lastStage, readSlices(c, slices));
        if (tokens != head.tokenCount()) {
            throw new MalformedException("tokens are " + tokens + ", the slices have " + head.tokenCount());
        }
        return new BatchFrame.Activation(head, type, hidden, readTimes(c, times), c.readSlice("values", c.remaining()));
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

    private static List<DraftedTokens> readGuesses(ByteCursor c) {
        var guesses = new ArrayList<DraftedTokens>();
        for (long left = c.readVarint("guesses", 0, Slice.MAX_SLICES); left > 0; left--) {
            guesses.add(new DraftedTokens(c.readLong("session"), readInts(c, "guessed tokens", Slice.MAX_DRAFTED)));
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

    private static SessionToken readSampled(ByteCursor c) {
        return new SessionToken(
                c.readLong("session"),
                c.readInt("position"),
                c.readInt("token"),
                readFloat(c, "log probability"),
                readTop(c),
                new SamplingState(readFloat(c, "mu")));
    }

    private static void putHead(ByteWriter w, BatchHead head) {
        w.putLong(head.pipeline()).putInt(head.epoch().number()).putInt(head.number());
        w.putShort(head.stage())
                .putShort(head.lastStage())
                .putShort(head.slices().size());
        head.slices().forEach(slice -> putSlice(w, slice));
    }

    private static void putSlice(ByteWriter w, Slice slice) {
        w.putLong(slice.session()).putInt(slice.firstPosition()).putShort(slice.tokenCount());
        w.putByte((slice.sample() ? 1 : 0)
                | (slice.parent() != 0 ? 2 : 0)
                | (slice.drafted().isEmpty() ? 0 : 4)
                | (slice.copied() ? 8 : 0)
                | (slice.snapshots().isEmpty() ? 0 : 16)
                | (slice.guesses() == 0 ? 0 : 32)
                | (slice.unverified() == 0 ? 0 : 64));
        if (slice.parent() != 0) {
            w.putLong(slice.parent());
        }
        slice.drafted().forEach(w::putInt);
        if (!slice.snapshots().isEmpty()) {
            w.putVarint(slice.snapshots().size());
            slice.snapshots().forEach(w::putInt);
        }
        if (slice.guesses() > 0) {
            w.putVarint(slice.guesses());
        }
        if (slice.unverified() > 0) {
            w.putVarint(slice.unverified());
        }
    }

    private static void putGuesses(ByteWriter w, List<DraftedTokens> guesses) {
        w.putVarint(guesses.size());
        for (DraftedTokens guess : guesses) {
            w.putLong(guess.session()).putVarint(guess.tokens().size());
            guess.tokens().forEach(w::putInt);
        }
    }
}
