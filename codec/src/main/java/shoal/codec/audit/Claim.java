package shoal.codec.audit;

import static shoal.codec.base.Bounds.requireRange;

import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.member.Signed;
import shoal.codec.member.Signer;
import shoal.codec.wire.Frame;
import shoal.codec.wire.SamplingState;

/**
 * "These layers, given this input from position 0 on, give this output." A claim is true or false regardless of where
 * the input came from, so a node that computes correctly cannot be framed by its neighbours. It covers keys, values and
 * states too, since they follow from the input.
 *
 * @param length how many positions it covers
 * @param input the {@link HashChain} of the rows that came in, as they travelled
 * @param choice null unless the layers are the last ones
 * @param output the chain of the rows that went on; for the last layers, of the tokens at the positions
 *     {@code choice.first..length}
 * @param logits the chain of the hashes of the logits that these tokens were chosen by, so that an error shows though
 *     it changed no token; empty for other layers
 */
public record Claim(
        StageSetup setup,
        int length,
        Hash256 input,
        @Nullable Choice choice,
        Hash256 output,
        Hash256 logits) {
    public Claim {
        requireRange("positions of a claim", length, 1, Frame.Activation.MAX_POSITION);
    }

    /** The claim of layers that choose no tokens. */
    public Claim(StageSetup setup, int length, Hash256 input, Hash256 output) {
        this(setup, length, input, null, output, HashChain.EMPTY);
    }

    /** A claim without a result yet, to compare others with by {@link #isAbout}. */
    public static Claim about(StageSetup setup, int length, Hash256 input, @Nullable Choosing choosing) {
        return new Claim(
                setup, length, input, choosing == null ? null : choosing.summary(), HashChain.EMPTY, HashChain.EMPTY);
    }

    /** One hash for all that it says was computed. */
    public Hash256 result() {
        return Hash256.sha256(output.toBytes(), logits.toBytes());
    }

    /** @param hash of the whole {@link Choosing} */
    public record Choice(int first, SamplingState state, Hash256 hash) {
        public Choice {
            requireRange("first chosen position", first, 1, Frame.Activation.MAX_POSITION);
        }
    }

    /** Whether both speak of the same computation, so that their results must be equal. */
    public boolean isAbout(Claim other) {
        return setup.equals(other.setup)
                && length == other.length
                && input.equals(other.input)
                && Objects.equals(choice, other.choice);
    }

    public SignedClaim signedBy(Signer signer) {
        return new SignedClaim(this, NodeSignature.of(Signed.Purpose.CLAIM, bytes(), signer));
    }

    ByteWriter bytes() {
        var out = new ByteWriter();
        setup.write(out);
        out.putInt(length).putHash(input).putByte(choice == null ? 0 : 1);
        if (choice != null) {
            out.putInt(choice.first());
            Fields.putState(out, choice.state());
            out.putHash(choice.hash());
        }
        return out.putHash(output).putHash(logits);
    }

    static Claim read(ByteCursor in) {
        return new Claim(
                StageSetup.read(in),
                in.readInt("positions"),
                in.readHash("input"),
                in.readVarint("has a choice", 0, 1) == 0
                        ? null
                        : new Choice(
                                in.readInt("first chosen position"), Fields.readState(in), in.readHash("choosing")),
                in.readHash("output"),
                in.readHash("logits"));
    }
}
