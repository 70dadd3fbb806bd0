package shoal.core.member;

import java.nio.ByteBuffer;
import java.util.Comparator;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.base.Varint;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;

/**
 * One signed decision of a swarm's administrator. {@link Administration} says which of them count.
 *
 * @param id the hash of its key and content, so that another signature of the same makes no other act
 * @param swarm the serial of the owner's membership, since one key may found several swarms
 * @param authority the {@link Appoint} that made its author an administrator; zero for the owner
 * @param step orders acts without a clock. It is higher than the number of acts that its author knew
 */
public record Act(Hash256 id, Signed signed, long swarm, Hash256 authority, long step, Change change) {
    static final Comparator<Act> IN_ORDER = Comparator.comparingLong(Act::step).thenComparing(act -> act.id.toHex());
    static final int MAX_ACTS = 4096;

    public sealed interface Change {}

    public record Admit(Member member) implements Change {}

    /** @param rosterVersion of the owner's roster then. No removal of the owner can go back behind it */
    public record Appoint(long serial, NodeId machine, long rosterVersion) implements Change {}

    /**
     * @param staysMember whether only its office ends
     * @param seen the acts of the removed machine that its remover knew. No other one counts
     * @param roster for the owner, likewise the last one that it has signed
     */
    public record Remove(
            long serial,
            NodeId machine,
            boolean staysMember,
            Set<Hash256> seen,
            @Nullable Signed roster) implements Change {}

    /** What an appointment gives, and the owner has without one. */
    record Office(long serial, NodeId machine) {
        static Office of(Member member) {
            return new Office(member.serial(), member.id());
        }

        boolean isEndedBy(Remove removal) {
            return serial == removal.serial && (!removal.staysMember || machine.equals(removal.machine));
        }
    }

    /** @param json as in {@link Charter#settings} */
    public record Configure(String key, String json) implements Change {}

    public NodeId author() {
        return signed.signer();
    }

    static Act sign(long swarm, Hash256 authority, long step, Change change, Signer author) {
        ByteWriter out = new ByteWriter().putLong(swarm).putHash(authority).putVarint(step);
        switch (change) {
            case Admit(Member member) -> member.write(out.putVarint(0));
            case Appoint(long serial, NodeId machine, long version) ->
                out.putVarint(1).putLong(serial).putHash(machine.hash()).putVarint(version);
            case Remove(long serial, NodeId machine, boolean stays, Set<Hash256> seen, Signed roster) -> {
                out.putVarint(2)
                        .putLong(serial)
                        .putHash(machine.hash())
                        .putVarint(stays ? 1 : 0)
                        .putVarint(seen.size());
                seen.stream().sorted(Comparator.comparing(Hash256::toHex)).forEach(out::putHash);
                out.putSizedBytes(roster == null ? new byte[0] : Frame.copy(roster.toBytes()));
            }
            case Configure(String key, String json) ->
                out.putVarint(3).putText(key).putText(json);
        }
        return unchecked(Signed.of(Signed.Purpose.ACT, out, author));
    }

    /** Reads it without a look at its signature. @throws MalformedException if it is none */
    public static Act unchecked(Signed signed) {
        var in = new ByteCursor(signed.content());
        Hash256 id = Hash256.sha256(new ByteWriter()
                .putHash(signed.signer().hash())
                .putBytes(signed.content())
                .toBytes());
        try {
            return new Act(
                    id,
                    signed,
                    in.readLong("swarm"),
                    in.readHash("authority"),
                    in.readVarint("step", 1, Varint.MAX - 1),
                    read(in));
        } catch (IllegalArgumentException outOfBounds) {
            throw new MalformedException("an administrator's act: " + outOfBounds.getMessage(), outOfBounds);
        }
    }

    private static Change read(ByteCursor in) {
        return switch ((int) in.readVarint("kind of act", 0, 3)) {
            case 0 -> new Admit(Member.read(in));
            case 1 ->
                new Appoint(
                        in.readLong("serial"),
                        new NodeId(in.readHash("machine")),
                        in.readVarint("version", 1, Varint.MAX));
            case 2 ->
                new Remove(
                        in.readLong("serial"),
                        new NodeId(in.readHash("machine")),
                        MemberFieldCodec.readFlag(in, "stays a member"),
                        Set.copyOf(MemberFieldCodec.readList(in, "acts", MAX_ACTS, () -> in.readHash("act"))),
                        Optional.of(in.readSizedBytes("roster", MembershipFrame.RosterNews.MAX_BYTES))
                                .filter(bytes -> bytes.length > 0)
                                .map(bytes -> Signed.parse(ByteBuffer.wrap(bytes)))
                                .orElse(null));
            default ->
                new Configure(
                        in.readText("key", Frame.MAX_TEXT_BYTES), in.readText("value", Charter.MAX_SETTINGS_BYTES));
        };
    }
}
