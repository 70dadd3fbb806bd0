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
import shoal.codec.base.MalformedException;
import shoal.codec.base.Varint;

/**
 * Bytes of one stream to frames, as they come in. Holds at most one frame that is not whole yet, and nothing is allocated for
 * it before its announced size was checked against its type's bound. After a {@link MalformedException} the stream is dead.
 */
public final class FrameDecoder {
    private static final int MAX_HEAD_BYTES = 2 * Varint.MAX_SIZE_BYTES;

    private static final ByteBuffer NOTHING = ByteBuffer.allocate(0);

    private final StreamKind kind;
    private final byte[] head = new byte[MAX_HEAD_BYTES];
    private int headSize;
    private @Nullable FrameType type;
    private final IntFunction<ByteBuffer> bulk;
    private ByteBuffer payload = NOTHING;
    private int largest = Integer.MAX_VALUE;

    /** Reads the frames behind the stream's kind, which the caller has read. */
    public FrameDecoder(StreamKind kind) {
        this(kind, ByteBuffer::allocate);
    }

    /** @param bulk gives the memory for a payload of pieces, activations or pages */
    public FrameDecoder(StreamKind kind, IntFunction<ByteBuffer> bulk) {
        this.kind = kind;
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
            frames.accept(decode(current, whole));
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
        long size = cursor.readVarint(parsed + " size", 0, Math.min(largest, parsed.maxPayloadBytes()));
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

    private static Frame decode(FrameType type, ByteBuffer payload) {
        var cursor = new ByteCursor(payload);
        try {
            Frame frame = PayloadCodec.of(type).read(type, cursor);
            cursor.expectEnd("frame " + type);
            return frame;
        } catch (IllegalArgumentException refused) {
            throw new MalformedException("frame " + type + ": " + refused.getMessage(), refused);
        }
    }

    public static float readFloat(ByteCursor c, String field) {
        return Float.intBitsToFloat(c.readInt(field));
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
        long parts = c.readVarint("optional parts", 0, FrameEncoder.HAS_MIROSTAT | FrameEncoder.HAS_THINKING);
        Sampling.Mirostat mirostat = (parts & FrameEncoder.HAS_MIROSTAT) != 0
                ? new Sampling.Mirostat(readFloat(c, "mirostat tau"), readFloat(c, "mirostat eta"))
                : null;
        List<Sampling.Bias> biases = readList(
                c,
                "logit biases",
                Sampling.MAX_BIASES,
                5,
                () -> new Sampling.Bias((int) c.readVarint("token", 0, Integer.MAX_VALUE), readFloat(c, "logit bias")));
        String grammar = c.readText("grammar", Sampling.MAX_GRAMMAR_BYTES);
        ThinkingBudget thinking = (parts & FrameEncoder.HAS_THINKING) != 0 ? ThinkingBudget.read(c) : null;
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
                thinking,
                logprobs,
                c.readLong("seed"));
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
}
