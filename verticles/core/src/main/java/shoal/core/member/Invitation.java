package shoal.core.member;

import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.base.Varint;
import shoal.codec.wire.Right;

/**
 * A right that the owner has signed for any holder of a ticket. Times are seconds since 1970 on the owner's clock, and
 * only that clock judges them.
 *
 * @param ticket SHA-256 of the secret in the {@link InvitationCode}
 * @param uses how many machines may join by it
 * @param mayCoordinate whether a holder that computes may become the standby, and so see all text
 */
public record Invitation(Hash256 ticket, Right right, long issuedAt, long expiresAt, int uses, boolean mayCoordinate) {
    public Invitation {
        if (!right.includes(Right.FILES) || right.includes(Right.COORDINATE)) {
            throw new IllegalArgumentException("an invitation gives compute, ask or files, not " + right.text());
        }
        Bounds.requireRange("uses", uses, 1, Roster.MAX_MEMBERS);
        Bounds.requireRange("expiry", expiresAt, issuedAt, Varint.MAX);
        mayCoordinate &= right.includes(Right.COMPUTE);
    }

    /** How the owner names it. It tells nothing of the secret. */
    public String id() {
        return ticket.toShortHex();
    }

    public Signed sign(Signer owner) {
        ByteWriter out = new ByteWriter()
                .putHash(ticket)
                .putVarint(right.ordinal())
                .putVarint(issuedAt)
                .putVarint(expiresAt)
                .putVarint(uses)
                .putVarint(mayCoordinate ? 1 : 0);
        return Signed.of(Signed.Purpose.INVITATION, out, owner);
    }

    /** @throws MalformedException unless the owner signed it */
    public static Invitation open(Signed signed, NodeId owner) {
        return signed.open(Signed.Purpose.INVITATION, owner, Invitation::read);
    }

    /**
     * Reads one of the owner's own, whose signature is checked when it is redeemed.
     *
     * @throws MalformedException if it is cut short
     * @throws IllegalArgumentException if a field is out of bounds
     */
    public static Invitation unchecked(Signed signed) {
        return read(new ByteCursor(signed.content()));
    }

    private static Invitation read(ByteCursor in) {
        return new Invitation(
                in.readHash("ticket"),
                MemberFieldCodec.readRight(in),
                in.readVarint("issued at", 0, Varint.MAX),
                in.readVarint("expires at", 0, Varint.MAX),
                (int) in.readVarint("uses", 1, Roster.MAX_MEMBERS),
                in.remaining() == 0 || MemberFieldCodec.readFlag(in, "may coordinate"));
    }
}
