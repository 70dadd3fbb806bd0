package shoal.codec.wire;

import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;

/**
 * How far an answer has come. Sampling is a pure function of the request and these tokens, so any coordinator can go on from here.
 *
 * @param tokens that the client has
 * @param recoveries how often other machines have taken over
 */
public record Progress(List<ChosenToken> tokens, Provenance provenance, int recoveries) {
    public static final Progress NONE = new Progress(List.of(), Provenance.NONE, 0);

    public Progress {
        Bounds.requireRange("tokens", tokens.size(), 0, GenerationFrame.Generate.MAX_TOKENS);
        Bounds.requireRange("recoveries", recoveries, 0, Integer.MAX_VALUE);
        tokens = List.copyOf(tokens);
    }

    public void write(ByteWriter out) {
        provenance.write(out);
        out.putVarint(recoveries).putVarint(tokens.size());
        tokens.forEach(token -> token.write(out));
    }

    public static Progress read(ByteCursor in) {
        Provenance provenance = Provenance.read(in);
        int recoveries = (int) in.readVarint("recoveries", 0, Short.MAX_VALUE);
        return new Progress(
                FrameDecoder.readList(
                        in, "tokens", GenerationFrame.Generate.MAX_TOKENS, 10, () -> ChosenToken.read(in)),
                provenance,
                recoveries);
    }
}
