package shoal.core.audit;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.core.member.Signed;

/** A receipt as a client gets it. */
public record SignedReceipt(Receipt receipt, NodeSignature coordinator) {
    /**
     * Checks all that needs no model. The stages' claims come first, since they show best what was changed.
     *
     * @throws MalformedException with the first thing that does not fit
     */
    public void check() {
        List<Integer> sequence = receipt.sequence();
        int next = receipt.promptTokens().size();
        for (Receipt.Leg leg : receipt.legs()) {
            if (leg.first() < next || leg.last() >= sequence.size()) {
                throw new MalformedException("it names stages for the positions " + leg.first() + "-" + leg.last()
                        + ", which are no part of its answer; tokens were added or removed");
            }
            next = leg.last() + 1;
            check(leg, sequence);
        }

        if (!coordinator.covers(Signed.Purpose.RECEIPT, receipt.bytes())) {
            throw new MalformedException("coordinator " + coordinator.node().toShortHex()
                    + " did not sign this; the receipt or its signature was changed");
        }
    }

    private void check(Receipt.Leg leg, List<Integer> sequence) {
        var claims = new ArrayList<@Nullable Claim>();
        int length = 0;
        for (Receipt.Share share : leg.stages()) {
            SignedClaim signed = share.claim();
            claims.add(signed == null ? null : signed.claim());
            if (signed != null) {
                requireAuthentic(signed, share.node(), "the claim");
                StageSetup setup = signed.claim().setup();
                if (!setup.model().equals(receipt.root()) || !setup.layers().equals(share.layers())) {
                    throw new MalformedException("node " + share.node().toShortHex()
                            + " signed for another model or other layers than the receipt names");
                }
                length = Math.min(signed.claim().length(), leg.last());
                check(share.audit(), signed.claim());
            }
        }
        Contradiction found = Contradiction.among(
                claims, receipt.sampling(), receipt.promptTokens().size(), sequence.subList(0, length + 1));
        if (found != null) {
            throw new MalformedException(found.what() + "; the receipt was changed");
        }
    }

    private static void check(@Nullable SignedClaim audit, Claim audited) {
        if (audit == null) {
            return;
        }
        requireAuthentic(audit, audit.node(), "the audit");
        Claim second = audit.claim();
        if (!second.setup().equals(audited.setup())
                || second.isAbout(audited) && !second.result().equals(audited.result())) {
            throw new MalformedException(
                    "the audit of layers " + audited.setup().layers() + " does not confirm their claim");
        }
    }

    private static void requireAuthentic(SignedClaim signed, NodeId node, String what) {
        if (!signed.node().equals(node) || !signed.isAuthentic()) {
            throw new MalformedException(
                    what + " for layers " + signed.claim().setup().layers() + " is not signed by node "
                            + node.toShortHex() + "; the node, the claim or its signature was changed");
        }
    }
}
