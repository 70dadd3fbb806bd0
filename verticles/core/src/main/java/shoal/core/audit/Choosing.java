package shoal.core.audit;

import static shoal.codec.base.Bounds.requireRange;

import java.util.List;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;

/**
 * How a last stage chooses the tokens from one position on.
 *
 * @param first position of the first token that it chooses
 * @param state with which that token is chosen
 * @param history the tokens before it if the sampling looks back, else none
 */
public record Choosing(Sampling sampling, int promptSize, int first, SamplingState state, List<Integer> history) {
    public Choosing {
        requireRange("first chosen position", first, 1, BatchFrame.Activation.MAX_POSITION);
        requireRange("prompt size", promptSize, 0, first);
        int needed = sampling.needsHistory() ? first : 0;
        requireRange("tokens of the history", history.size(), needed, needed);
        history = List.copyOf(history);
    }

    /** @param tokens the sequence, at least up to the first chosen position */
    public static Choosing of(Sampling sampling, int promptSize, int first, SamplingState state, List<Integer> tokens) {
        return new Choosing(
                sampling, promptSize, first, state, sampling.needsHistory() ? tokens.subList(0, first) : List.of());
    }

    /** What a claim says of it. */
    public Claim.Choice summary() {
        var out = new ByteWriter();
        write(out);
        return new Claim.Choice(first, state, Hash256.sha256(out.asBuffer()));
    }

    void write(ByteWriter out) {
        FrameEncoder.putSampling(out, sampling);
        out.putInt(promptSize).putInt(first);
        AuditFieldCodec.putState(out, state);
        AuditFieldCodec.putTokens(out, history);
    }

    static Choosing read(ByteCursor in) {
        return new Choosing(
                FrameDecoder.readSampling(in),
                in.readInt("prompt size"),
                in.readInt("first chosen position"),
                AuditFieldCodec.readState(in),
                AuditFieldCodec.readTokens(in));
    }
}
