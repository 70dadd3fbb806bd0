package shoal.core.audit;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Overlays;

/** {@link AuditMessage}s to frames and back; docs/internals/PROTOCOL.md has the layout. */
public final class AuditCodec {
    private AuditCodec() {}

    public static BatchFrame.Audit write(AuditMessage message) {
        var out = new ByteWriter();
        switch (message) {
            case AuditMessage.Transcribe m ->
                out.putByte(0).putLong(m.pipeline()).putByte(m.rows() ? 1 : 0);
            case AuditMessage.AskClaim m ->
                out.putByte(1)
                        .putLong(m.pipeline())
                        .putInt(m.stage())
                        .putLong(m.session())
                        .putInt(m.length());
            case AuditMessage.AskRows m -> {
                out.putByte(2).putLong(m.pipeline()).putInt(m.stage()).putLong(m.session());
                out.putInt(m.first()).putInt(m.count());
            }
            case AuditMessage.Recompute m -> {
                Choosing choosing = m.choosing();
                if (m.overlays().isEmpty()) {
                    out.putByte(3);
                } else {
                    m.overlays().write(out.putByte(9).putHash(m.weights()));
                }
                m.setup().write(out);
                out.putText(m.fileName()).putLong(m.fileSize()).putByte(choosing == null ? 0 : 1);
                if (choosing != null) {
                    choosing.write(out);
                }
                out.putInt(m.first()).putHash(m.before()).putBytes(m.rows());
            }
            case AuditMessage.Verdicts m -> {
                out.putByte(4).putVarint(m.verdicts().size());
                m.verdicts().forEach(verdict -> verdict.write(out));
            }
            case AuditMessage.StopTranscribing m -> out.putByte(8).putLong(m.pipeline());
            case AuditMessage.Noted _ -> out.putByte(5);
            case AuditMessage.Claimed m -> m.claim().write(out.putByte(6));
            case AuditMessage.Rows m -> out.putByte(7).putBytes(m.rows());
        }
        return new BatchFrame.Audit(out.asBuffer());
    }

    /** @throws MalformedException for another frame, or bytes that are no message */
    public static AuditMessage read(Frame frame) {
        if (!(frame instanceof BatchFrame.Audit(ByteBuffer bytes))) {
            throw new MalformedException("an audit's stream carries AUDIT, not " + frame.type());
        }
        try {
            var in = new ByteCursor(bytes);
            AuditMessage message = read(in);
            in.expectEnd("an audit's message");
            return message;
        } catch (IllegalArgumentException outOfBounds) {
            throw new MalformedException(String.valueOf(outOfBounds.getMessage()), outOfBounds);
        }
    }

    private static AuditMessage read(ByteCursor in) {
        int kind = in.readUnsignedByte("kind");
        return switch (kind) {
            case 0 -> new AuditMessage.Transcribe(in.readLong("pipeline"), in.readVarint("rows", 0, 1) == 1);
            case 1 ->
                new AuditMessage.AskClaim(
                        in.readLong("pipeline"), in.readInt("stage"), in.readLong("session"), in.readInt("positions"));
            case 2 ->
                new AuditMessage.AskRows(
                        in.readLong("pipeline"),
                        in.readInt("stage"),
                        in.readLong("session"),
                        in.readInt("first position"),
                        in.readInt("rows"));
            case 3 -> recompute(null, Overlays.NONE, in);
            case 9 -> recompute(in.readHash("weights"), Overlays.read(in), in);
            case 4 -> {
                var verdicts = new ArrayList<Verdict>();
                for (int left = in.readCount("verdicts", AuditMessage.Verdicts.MAX, 1); left > 0; left--) {
                    verdicts.add(Verdict.read(in));
                }
                yield new AuditMessage.Verdicts(verdicts);
            }
            case 5 -> new AuditMessage.Noted();
            case 6 -> new AuditMessage.Claimed(SignedClaim.read(in));
            case 7 -> new AuditMessage.Rows(in.readSlice("rows", in.remaining()));
            case 8 -> new AuditMessage.StopTranscribing(in.readLong("pipeline"));
            default -> throw new MalformedException("the kind of an audit's message is " + kind + ", allowed 0..8");
        };
    }

    /** @param weights null where the set-up names them */
    private static AuditMessage recompute(@Nullable Hash256 weights, Overlays overlays, ByteCursor in) {
        StageSetup setup = StageSetup.read(in);
        return new AuditMessage.Recompute(
                setup,
                in.readText("file name", Frame.MAX_TEXT_BYTES),
                in.readLong("file size"),
                in.readVarint("has a choosing", 0, 1) == 0 ? null : Choosing.read(in),
                in.readInt("first position"),
                in.readHash("chain before"),
                in.readSlice("rows", in.remaining()),
                weights == null ? setup.file() : weights,
                overlays);
    }
}
