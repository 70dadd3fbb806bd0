package shoal.core.member;

import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;

/**
 * One machine in a roster.
 *
 * @param serial of its {@link Membership}
 * @param id the machine's key, which is that of its node
 * @param canStandBy whether it has room for the whole model, and its user allows that
 * @param reachable whether it believes that strangers can reach it, so that it is of use as a relay
 * @param addresses of its node as last reported
 */
public record Member(
        long serial,
        NodeId id,
        String name,
        Right right,
        boolean canStandBy,
        boolean reachable,
        List<Endpoint> addresses) {
    public static final int MAX_NAME_BYTES = MembershipFrame.Redeem.MAX_NAME_BYTES;

    /** A name has at most this many code points, which leaves room for a numeric suffix. */
    public static final int MAX_NAME_LENGTH = 30;

    public Member {
        requireName(name);
        addresses = MemberFieldCodec.bounded(addresses);
    }

    /** Turns typed text into a name: short, and without terminal control characters. */
    public static String nameOf(String typed) {
        String visible = visible(typed);
        int length = Math.min(MAX_NAME_LENGTH, visible.codePointCount(0, visible.length()));
        return visible.isEmpty()
                ? "machine"
                : visible.substring(0, visible.offsetByCodePoints(0, length)).strip();
    }

    /** Whether {@link #nameOf} drops the end of this text. */
    public static boolean isCutShort(String typed) {
        return visible(typed).codePoints().count() > MAX_NAME_LENGTH;
    }

    private static String visible(String typed) {
        return typed.replaceAll("[\\p{C}\\p{Z}]+", " ").strip();
    }

    /** @throws IllegalArgumentException unless it is fit to print */
    public static void requireName(String name) {
        Bounds.requireText("name", name, MAX_NAME_BYTES);
        if (name.isEmpty()
                || name.codePoints()
                        .anyMatch(c -> Character.isISOControl(c) || Character.getType(c) == Character.FORMAT)) {
            throw new IllegalArgumentException("a name is empty or has control characters");
        }
    }

    public Member withRight(Right other) {
        return new Member(serial, id, name, other, canStandBy, reachable, addresses);
    }

    void write(ByteWriter out) {
        out.putLong(serial).putHash(id.hash()).putText(name).putVarint(right.ordinal());
        out.putVarint(canStandBy ? 1 : 0).putVarint(reachable ? 1 : 0);
        MemberFieldCodec.putAddresses(out, addresses);
    }

    static Member read(ByteCursor in) {
        return new Member(
                in.readLong("serial"),
                new NodeId(in.readHash("machine")),
                in.readText("name", MAX_NAME_BYTES),
                MemberFieldCodec.readRight(in),
                MemberFieldCodec.readFlag(in, "can stand by"),
                MemberFieldCodec.readFlag(in, "reachable"),
                MemberFieldCodec.readAddresses(in));
    }
}
