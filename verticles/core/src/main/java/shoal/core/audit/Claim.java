package shoal.core.audit;

import static shoal.codec.base.Bounds.requireRange;

import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.SamplingState;
import shoal.core.member.Signed;
import shoal.core.member.Signer;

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
 * @param helpers other nodes that computed a part of these positions. The signer took their values unchecked, so a
 *     false claim with helpers proves nothing against it
 */
public record Claim(
        StageSetup setup,
        int length,
        Hash256 input,
        @Nullable Choice choice,
        Hash256 output,
        Hash256 logits,
        List<Help> helpers) {
    /** Groups come and go while a sequence lives, so this is more than one group's size. */
    public static final int MAX_HELPERS = 1024;

    private static final int HAS_CHOICE = 1;
    private static final int HAS_HELPERS = 2;

    /**
     * @param positions how many of the claim's positions the node had a share of
     * @param exact whether it adds in the order that the setup names
     */
    public record Help(NodeId node, int positions, boolean exact) {
        public Help {
            requireRange("positions of a helper", positions, 1, BatchFrame.Activation.MAX_POSITION);
        }
    }

    public Claim {
        helpers = List.copyOf(helpers);
        requireRange("helpers", helpers.size(), 0, MAX_HELPERS);
        helpers.forEach(help -> requireRange("positions of a helper", help.positions(), 1, length));
        requireRange("positions of a claim", length, 1, BatchFrame.Activation.MAX_POSITION);
    }

    /** The claim of a node that computed alone. */
    public Claim(StageSetup setup, int length, Hash256 input, @Nullable Choice choice, Hash256 output, Hash256 logits) {
        this(setup, length, input, choice, output, logits, List.of());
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

    public Claim helpedBy(List<Help> others) {
        return new Claim(setup, length, input, choice, output, logits, others);
    }

    /** One hash for all that it says was computed. */
    public Hash256 result() {
        return Hash256.sha256(output.toBytes(), logits.toBytes());
    }

    /** @param hash of the whole {@link Choosing} */
    public record Choice(int first, SamplingState state, Hash256 hash) {
        public Choice {
            requireRange("first chosen position", first, 1, BatchFrame.Activation.MAX_POSITION);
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
        out.putInt(length)
                .putHash(input)
                .putByte((choice == null ? 0 : HAS_CHOICE) | (helpers.isEmpty() ? 0 : HAS_HELPERS));
        if (choice != null) {
            out.putInt(choice.first());
            AuditFieldCodec.putState(out, choice.state());
            out.putHash(choice.hash());
        }
        out.putHash(output).putHash(logits);
        if (!helpers.isEmpty()) {
            out.putVarint(helpers.size());
            helpers.forEach(help ->
                    out.putHash(help.node().hash()).putInt(help.positions()).putByte(help.exact() ? 1 : 0));
        }
        return out;
    }

    static Claim read(ByteCursor in) {
        StageSetup setup = StageSetup.read(in);
        int length = in.readInt("positions");
        Hash256 input = in.readHash("input");
        long parts = in.readVarint("parts of a claim", 0, HAS_CHOICE | HAS_HELPERS);
        return new Claim(
                setup,
                length,
                input,
                (parts & HAS_CHOICE) == 0
                        ? null
                        : new Choice(
                                in.readInt("first chosen position"),
                                AuditFieldCodec.readState(in),
                                in.readHash("choosing")),
                in.readHash("output"),
                in.readHash("logits"),
                (parts & HAS_HELPERS) == 0 ? List.of() : readHelpers(in));
    }

    private static List<Help> readHelpers(ByteCursor in) {
        return Stream.generate(() -> new Help(
                        new NodeId(in.readHash("helper")), in.readInt("positions"), in.readVarint("exact", 0, 1) == 1))
                .limit(in.readCount("helpers", MAX_HELPERS, Hash256.SIZE_BYTES))
                .toList();
    }
}
