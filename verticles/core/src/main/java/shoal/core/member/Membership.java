package shoal.core.member;

import java.nio.ByteBuffer;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;

/**
 * The owner's word that a machine's key belongs to the swarm. It has no expiry, so no clock can shut a member out; it ends when the
 * roster lists its serial as removed.
 *
 * @param serial new with each admission
 */
public record Membership(long serial, NodeId machine, Right right) {
    public Signed sign(Signer owner) {
        return Signed.of(
                Signed.Purpose.MEMBERSHIP,
                new ByteWriter().putLong(serial).putHash(machine.hash()).putVarint(right.ordinal()),
                owner);
    }

    /** @throws MalformedException unless the owner signed it */
    public static Membership open(Signed signed, NodeId owner) {
        return signed.open(
                Signed.Purpose.MEMBERSHIP,
                owner,
                in -> new Membership(
                        in.readLong("serial"), new NodeId(in.readHash("machine")), MemberFieldCodec.readRight(in)));
    }

    /** What a role of the machine shows in its hello: the membership, and the machine's word that the role's key acts for it. */
    public static ByteBuffer proof(Signed membership, Signer machine, NodeId role) {
        Signed delegation = Signed.of(Signed.Purpose.DELEGATION, new ByteWriter().putHash(role.hash()), machine);
        return ByteBuffer.wrap(new ByteWriter()
                .putBytes(membership.toBytes())
                .putBytes(delegation.toBytes())
                .toBytes());
    }

    /** @throws MalformedException unless the {@link #proof} leads from the owner to this peer */
    public static Membership verify(ByteBuffer proof, NodeId owner, NodeId peer) {
        var in = new ByteCursor(proof);
        Membership membership = open(Signed.read(in), owner);
        Hash256 role = Signed.read(in)
                .open(Signed.Purpose.DELEGATION, membership.machine(), fields -> fields.readHash("role"));
        if (!role.equals(peer.hash())) {
            throw new MalformedException("the membership belongs to another key");
        }
        return membership;
    }
}
