package shoal.codec.wire;

import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteWriter;

/** Frames to bytes. Bulk bytes are not copied: they come back as a buffer of their own, to be sent behind the first. */
public final class FrameEncoder {
    /** The bits that say which optional parts a {@link Sampling} has. */
    static final int HAS_MIROSTAT = 1;

    static final int HAS_THINKING = 2;

    private FrameEncoder() {}

    /** One or two buffers to send in this order; the second is the frame's own bulk buffer. */
    public static List<ByteBuffer> encode(Frame frame) {
        ByteBuffer bulk = bulkOf(frame);
        var payload = new ByteWriter();
        PayloadCodec.of(frame.type()).write(payload, frame);
        int bulkSize = bulk == null ? 0 : bulk.remaining();
        int size = payload.size() + bulkSize;
        if (size > frame.type().maxPayloadBytes()) {
            throw new IllegalArgumentException(frame.type() + " has " + size + " bytes, allowed 0.."
                    + frame.type().maxPayloadBytes());
        }
        var head = new ByteWriter(payload.size() + 16);
        head.putVarint(frame.type().number()).putVarint(size).putBytes(payload.asBuffer());
        return bulk == null ? List.of(head.asBuffer()) : List.of(head.asBuffer(), bulk.duplicate());
    }

    /** The whole frame in one array. */
    public static byte[] toBytes(Frame frame) {
        var writer = new ByteWriter();
        for (ByteBuffer part : encode(frame)) {
            writer.putBytes(part);
        }
        return writer.toBytes();
    }

    private static @Nullable ByteBuffer bulkOf(Frame frame) {
        return switch (frame) {
            case PieceFrame.PieceData data -> data.data();
            case ExpertFrame.ExpertData data -> data.bytes();
            case ExpertFrame.RunExpert run -> run.rows();
            case ExpertFrame.ExpertResult result -> result.rows();
            case BatchFrame.Activation activation -> activation.values();
            case EmbeddingFrame.Embed texts -> texts.input();
            case EmbeddingFrame.Embedded result -> result.vectors();
            case KvCacheFrame.KeyValues copied -> copied.pages();
            case KvCacheFrame.SnapshotPart part -> part.bytes();
            case KvCacheFrame.CopySlice slice -> slice.bytes();
            case PieceFrame.Metadata metadata -> metadata.pieceLayer();
            case KvCacheFrame.Prefix prefix -> prefix.message();
            case KvCacheFrame.Prefill prefill -> prefill.message();
            case ProxyFrame.ProxiedAsk ask -> ask.body();
            case EmbeddingFrame.EncodePicture picture -> picture.rgb();
            case EmbeddingFrame.PictureVectors vectors -> vectors.values();
            case EmbeddingFrame.PictureRows rows -> rows.values();
            case ProxyFrame.ProxiedBytes more -> more.bytes();
            case ProxyFrame.ProxiedMessage part -> part.message();
            case BatchFrame.Audit audit -> audit.message();
            case MembershipFrame.ModelReport residency -> residency.report();
            case BatchFrame.Group group -> group.message();
            case MembershipFrame.Records records -> records.message();
            case MembershipFrame.Delivery delivery -> delivery.message();
            default -> null;
        };
    }

    public static void putSamplingValues(ByteWriter w, SamplingValues values) {
        w.putVarint(values.values().size());
        values.values().forEach((setting, value) -> putFloat(w.putVarint(setting.ordinal()), value));
    }

    public static void putFloat(ByteWriter w, float value) {
        w.putInt(Float.floatToRawIntBits(value));
    }

    /** Also the form in which sampling settings are hashed and signed. */
    public static void putSampling(ByteWriter w, Sampling sampling) {
        putFloat(w, sampling.temperature());
        w.putVarint(sampling.topK());
        putFloat(w, sampling.topP());
        putFloat(w, sampling.minP());
        putFloat(w, sampling.typicalP());
        Sampling.Penalties penalties = sampling.penalties();
        w.putInt(penalties.lastN());
        putFloat(w, penalties.repeat());
        putFloat(w, penalties.frequency());
        putFloat(w, penalties.presence());
        Sampling.Dry dry = sampling.dry();
        putFloat(w, dry.multiplier());
        putFloat(w, dry.base());
        w.putVarint(dry.allowedLength()).putInt(dry.lastN());
        w.putVarint(dry.breakers().size());
        dry.breakers().forEach(w::putText);
        putFloat(w, sampling.xtc().probability());
        putFloat(w, sampling.xtc().threshold());
        Sampling.Mirostat mirostat = sampling.mirostat();
        w.putByte((mirostat == null ? 0 : HAS_MIROSTAT) | (sampling.thinking() == null ? 0 : HAS_THINKING));
        if (mirostat != null) {
            putFloat(w, mirostat.tau());
            putFloat(w, mirostat.eta());
        }
        w.putVarint(sampling.logitBias().size());
        for (Sampling.Bias bias : sampling.logitBias()) {
            w.putVarint(bias.token());
            putFloat(w, bias.bias());
        }
        w.putText(sampling.grammar());
        if (sampling.thinking() instanceof ThinkingBudget budget) {
            budget.write(w);
        }
        w.putVarint(sampling.logprobs()).putLong(sampling.seed());
    }
}
