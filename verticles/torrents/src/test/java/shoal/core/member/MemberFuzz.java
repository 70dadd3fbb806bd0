package shoal.core.member;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;
import shoal.codec.wire.StreamKind;
import shoal.verticles.fuzz.Fuzzed;

/** Memberships, rosters, tickets and invitation codes. The first byte says which the input is. */
public final class MemberFuzz implements Fuzzed {
    private final TestKey owner = TestKey.create();
    private final TestKey machine = TestKey.create();
    private final List<Endpoint> addresses = List.of(new Endpoint("192.0.2.1", 51_820), new Endpoint("a.example", 7));
    private final ByteBuffer ticket = ByteBuffer.allocate(InvitationCode.TICKET_BYTES);
    private final Roster roster = Roster.found(
            new Charter("home", "shoal", false, addresses, addresses, List.of("m.gguf"), 9),
            new Member(1, owner.id(), "owner", Right.COORDINATE, true, true, addresses));
    private final Ledger ledger = Ledger.EMPTY.issue(
            new Invitation(Hash256.sha256(ticket.duplicate()), Right.COMPUTE, 0, 100, 1, true), owner);

    @Override
    public List<byte[]> seeds() {
        Signed membership = new Membership(2, machine.id(), Right.COMPUTE).sign(owner);
        return List.of(
                seed('m', Frame.copy(Membership.proof(membership, machine, machine.id()))),
                seed('r', Frame.copy(roster.sign(owner).content())),
                seed('t', FrameEncoder.toBytes(new MembershipFrame.Redeem(ticket, "owner", 10, true, addresses))),
                seed(
                        'c',
                        Fuzzed.utf8(
                                new InvitationCode(InvitationCode.prefixOf(owner.id()), ticket, addresses, addresses)
                                        .text())));
    }

    private static byte[] seed(char kind, byte[] bytes) {
        return new ByteWriter().putByte(kind).putBytes(bytes).toBytes();
    }

    @Override
    public void read(byte[] input) {
        if (input.length == 0) {
            return;
        }
        byte[] rest = Arrays.copyOfRange(input, 1, input.length);
        Fuzzed.mayRefuse(() -> {
            switch (input[0]) {
                case 'm' -> Membership.verify(ByteBuffer.wrap(rest), owner.id(), machine.id());
                // The owner of a swarm that one joins may sign anything.
                case 'r' ->
                    Roster.open(Signed.of(Signed.Purpose.ROSTER, new ByteWriter().putBytes(rest), owner), owner.id())
                            .standby();
                case 't' -> {
                    var decoder = new FrameDecoder(StreamKind.MEMBERS);
                    decoder.limit(64 << 10);
                    decoder.feed(ByteBuffer.wrap(rest), this::redeem);
                }
                default -> InvitationCode.parse(Fuzzed.text(rest));
            }
        });
    }

    private void redeem(Frame frame) {
        try {
            if (frame instanceof MembershipFrame.Redeem wish) {
                ledger.redeem(wish, machine.id(), roster, 1, 2);
            }
        } catch (NotAdmittedException declared) {
            // The ticket is another.
        }
    }
}
