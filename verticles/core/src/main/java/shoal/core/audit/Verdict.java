package shoal.core.audit;

import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.MembershipFrame;

/**
 * A coordinator has recomputed a signed claim and found it false. It holds only hashes, so it can be published.
 *
 * @param right the {@link Claim#result} that the coordinator computed
 * @param evidence where the {@link Evidence} lies on the judge's machine
 */
public record Verdict(SignedClaim lie, Hash256 right, NodeId judge, long epochSeconds, String evidence) {
    private static final int MAX_PATH_BYTES = 4096;

    public Verdict {
        Bounds.requireRange("time", epochSeconds, 0, MembershipFrame.RosterNews.MAX_SECONDS);
        Bounds.requireText("path of the evidence", evidence, MAX_PATH_BYTES);
    }

    public NodeId node() {
        return lie.node();
    }

    /** What the node did, to follow its name. */
    public String charge() {
        Claim claim = lie.claim();
        return "signed the result " + claim.result().toShortHex() + " for layers "
                + claim.setup().layers() + " at positions 0-" + (claim.length() - 1) + ", and the right one is "
                + right.toShortHex();
    }

    void write(ByteWriter out) {
        lie.write(out);
        out.putHash(right).putHash(judge.hash()).putLong(epochSeconds).putText(evidence);
    }

    static Verdict read(ByteCursor in) {
        return new Verdict(
                SignedClaim.read(in),
                in.readHash("right output"),
                new NodeId(in.readHash("judge")),
                in.readLong("time"),
                in.readText("path of the evidence", MAX_PATH_BYTES));
    }
}
