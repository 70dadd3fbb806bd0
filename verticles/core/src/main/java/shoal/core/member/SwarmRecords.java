package shoal.core.member;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;

/**
 * All that has been signed about a swarm's members: the owner's newest roster, and the administrators' acts. Every member passes both on.
 */
public record SwarmRecords(Signed roster, List<Act> acts) {
    public SwarmRecords {
        var distinct = new TreeSet<>(Act.IN_ORDER);
        distinct.addAll(acts);
        acts = List.copyOf(distinct);
    }

    /** For a guest's connection, whose frames are small. */
    public static SwarmRecords withoutRoster(List<Act> acts) {
        return new SwarmRecords(
                new Signed(ByteBuffer.allocate(0), ByteBuffer.allocate(0), ByteBuffer.allocate(0)), acts);
    }

    /** Whether it has a roster, and another one than these. */
    public boolean differsInRoster(SwarmRecords other) {
        return roster.content().hasRemaining() && !roster.content().equals(other.roster.content());
    }

    public ByteBuffer toBytes() {
        var out = new ByteWriter().putBytes(roster.toBytes());
        acts.forEach(act -> out.putBytes(act.signed().toBytes()));
        return ByteBuffer.wrap(out.toBytes());
    }

    /** Checks the form only. @throws MalformedException if they are none */
    public static SwarmRecords parse(ByteBuffer bytes) {
        var in = new ByteCursor(bytes);
        Signed roster = Signed.read(in);
        var acts = new ArrayList<Act>();
        while (in.remaining() > 0) {
            acts.add(Act.unchecked(Signed.read(in)));
        }
        return new SwarmRecords(roster, acts);
    }
}
