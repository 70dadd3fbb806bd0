package shoal.codec.wire;

import java.util.EnumSet;
import java.util.Set;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;

/**
 * What a process says of itself beside its role.
 *
 * @param streams the kinds that it took when the connection was made
 * @param machineRight the right of the machine that {@code up} or {@code join} runs; {@link Right#GUEST} for a role or a command
 * @param isRendezvous whether it is its swarm's rendezvous, whatever role it names
 * @param wantsBus whether a machine is to start the clustered event bus for it
 */
public record PeerInfo(Set<StreamKind> streams, Right machineRight, boolean isRendezvous, boolean wantsBus) {
    /** What is known of a peer of another version. */
    public static final PeerInfo NONE = new PeerInfo(Set.of(), Right.GUEST, false, false);

    public PeerInfo {
        streams = Set.copyOf(streams);
    }

    public boolean takes(StreamKind kind) {
        return streams.contains(kind);
    }

    /** Whether it is a machine of {@code up} or {@code join} with at least this right, and so has all parts that the right allows. */
    public boolean isMachine(Right least) {
        return machineRight != Right.GUEST && machineRight.includes(least);
    }

    void write(ByteWriter out) {
        out.putVarint(streams.stream().mapToLong(kind -> 1L << kind.number()).sum());
        out.putByte(machineRight.ordinal()).putByte(isRendezvous ? 1 : 0).putByte(wantsBus ? 1 : 0);
    }

    static PeerInfo read(ByteCursor in) {
        var streams = EnumSet.allOf(StreamKind.class);
        long mask = in.readVarint("kinds of streams", 0, (1L << streams.size()) - 1);
        streams.removeIf(kind -> (mask & 1L << kind.number()) == 0);
        return new PeerInfo(
                streams,
                Right.values()[(int) in.readVarint("right", 0, Right.values().length - 1)],
                FrameDecoder.readFlag(in, "rendezvous"),
                FrameDecoder.readFlag(in, "wants the bus"));
    }
}
