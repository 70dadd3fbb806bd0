package shoal.codec.wire;

import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;

/**
 * One token of an answer.
 *
 * @param top the likeliest tokens, as many as were asked for
 * @param state with which the next token is chosen
 */
public record ChosenToken(int id, float logProbability, List<TokenLogprob> top, SamplingState state) {
    public ChosenToken {
        Bounds.requireRange("token", id, 0, Integer.MAX_VALUE);
        Bounds.requireRange("top log probabilities", top.size(), 0, Sampling.MAX_LOGPROBS);
        top = List.copyOf(top);
    }

    public void write(ByteWriter out) {
        FrameEncoder.putFloat(out.putVarint(id), logProbability);
        FrameFields.putTop(out, top);
        FrameEncoder.putFloat(out, state.mu());
    }

    public static ChosenToken read(ByteCursor in) {
        return new ChosenToken(
                (int) in.readVarint("token", 0, Integer.MAX_VALUE),
                FrameDecoder.readFloat(in, "log probability"),
                FrameFields.readTop(in),
                new SamplingState(FrameDecoder.readFloat(in, "mu")));
    }
}
