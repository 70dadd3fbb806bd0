package shoal.core.audit;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Sampling;
import shoal.core.member.Signed;
import shoal.core.member.Signer;

/**
 * What a coordinator signs about one answer.
 *
 * @param root pieces root of the whole model
 * @param tokens those that were generated, without an end token
 * @param endToken null unless the model ended the answer itself
 * @param text what the tokens stand for, before a stop text, thoughts or tool calls are taken out
 * @param pictures whether the prompt had any; they are no part of a receipt
 * @param legs one for each pipeline that chose tokens, in order
 *
 */
public record Receipt(
        String model,
        Hash256 root,
        List<Integer> promptTokens,
        List<Integer> tokens,
        @Nullable Integer endToken,
        String text,
        boolean pictures,
        Sampling sampling,
        List<Leg> legs) {
    public Receipt {
        Bounds.requireText("model name", model, Frame.MAX_TEXT_BYTES);
        Bounds.requireRange("prompt tokens", promptTokens.size(), 1, BatchFrame.Activation.MAX_POSITION);
        promptTokens = List.copyOf(promptTokens);
        tokens = List.copyOf(tokens);
        legs = List.copyOf(legs);
    }

    /** These stages chose the tokens at the positions first..last, counted from the prompt's first token. */
    public record Leg(int first, int last, List<Share> stages) {
        public Leg {
            Bounds.requireRange("first position of a leg", first, 1, last);
            Bounds.requireRange("stages", stages.size(), 1, GenerationFrame.GenerationStarted.MAX_STAGES);
            stages = List.copyOf(stages);
        }
    }

    /** @param claim null for a node that signed none, such as one that was lost before it was asked
     * @param audit of another machine that recomputed the stage and got its result, as far as the last audit went; null for none */
    public record Share(
            NodeId node,
            LayerRange layers,
            @Nullable SignedClaim claim,
            @Nullable SignedClaim audit) {}

    /** The prompt, the answer and its end token. */
    public List<Integer> sequence() {
        var all = new ArrayList<>(promptTokens);
        all.addAll(tokens);
        if (endToken != null) {
            all.add(endToken);
        }
        return all;
    }

    /** Whether a stage has signed that it had helpers. */
    public boolean namesHelpers() {
        return legs.stream()
                .flatMap(leg -> leg.stages().stream())
                .map(Share::claim)
                .anyMatch(signed -> signed != null && !signed.claim().helpers().isEmpty());
    }

    public SignedReceipt signedBy(Signer coordinator) {
        return new SignedReceipt(this, NodeSignature.of(Signed.Purpose.RECEIPT, bytes(), coordinator));
    }

    /** The signature covers these bytes and not the JSON, so a client may lay that out as it likes. */
    ByteWriter bytes() {
        ByteWriter out = new ByteWriter().putText(model).putHash(root);
        AuditFieldCodec.putTokens(out, promptTokens);
        AuditFieldCodec.putTokens(out, tokens);
        AuditFieldCodec.putTokens(out, endToken == null ? List.of() : List.of(endToken));
        out.putText(text).putByte(pictures ? 1 : 0);
        FrameEncoder.putSampling(out, sampling);
        out.putVarint(legs.size());
        for (Leg leg : legs) {
            out.putInt(leg.first()).putInt(leg.last()).putVarint(leg.stages().size());
            for (Share share : leg.stages()) {
                AuditFieldCodec.putLayers(out.putHash(share.node().hash()), share.layers());
                put(out, share.claim());
                put(out, share.audit());
            }
        }
        return out;
    }

    private static void put(ByteWriter out, @Nullable SignedClaim claim) {
        out.putByte(claim == null ? 0 : 1);
        if (claim != null) {
            claim.write(out);
        }
    }
}
