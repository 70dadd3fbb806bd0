package shoal.core.audit;

import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.NodeId;
import shoal.core.member.Signed;

/** A claim and the node that stands for it: a stage, or an auditor. */
public record SignedClaim(Claim claim, NodeSignature signature) {
    public NodeId node() {
        return signature.node();
    }

    /** Takes about a millisecond. */
    public boolean isAuthentic() {
        return signature.covers(Signed.Purpose.CLAIM, claim.bytes());
    }

    void write(ByteWriter out) {
        out.putBytes(claim.bytes().asBuffer());
        signature.write(out);
    }

    static SignedClaim read(ByteCursor in) {
        return new SignedClaim(Claim.read(in), NodeSignature.read(in));
    }
}
