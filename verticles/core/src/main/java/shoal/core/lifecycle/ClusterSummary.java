package shoal.core.lifecycle;

import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.NodeId;
import shoal.core.member.Roster;

/**
 * A controller's summary of all members' reports. It follows the controller's reply to a report, so that a member of a large swarm need not
 * ask each of the others.
 *
 * @param machines by their {@link #key}s: the memory that each gives to models, or {@link #OFF}
 * @param loads by their numbers
 */
public record ClusterSummary(Map<Long, Long> machines, Map<Long, Use> loads) {
    public static final ClusterSummary NONE = new ClusterSummary(Map.of(), Map.of());
    public static final long OFF = -1;

    private static final int MAX_LOADS = 1024;

    /** @param expiresInMillis -1 if the model stays */
    public record Use(int running, long expiresInMillis) {}

    /** Whole ids would make a summary three times as long. */
    public static long key(NodeId machine) {
        return ByteBuffer.wrap(machine.hash().toBytes()).getLong();
    }

    public void write(ByteWriter out) {
        out.putVarint(machines.size());
        machines.forEach((key, memory) -> out.putLong(key).putVarint(memory + 1));
        out.putVarint(loads.size());
        loads.forEach(
                (number, use) -> out.putLong(number).putVarint(use.running).putVarint(use.expiresInMillis + 1));
    }

    public static ClusterSummary read(ByteCursor in) {
        var summary = new ClusterSummary(new HashMap<>(), new HashMap<>());
        for (long left = in.readCount("machines", Roster.MAX_MEMBERS, Long.BYTES); left > 0; left--) {
            summary.machines.put(in.readLong("machine"), in.readVarint("memory", 0, (1L << 50) + 1) - 1);
        }
        for (long left = in.readCount("loads", MAX_LOADS, Long.BYTES); left > 0; left--) {
            summary.loads.put(
                    in.readLong("load"),
                    new Use(
                            (int) in.readVarint("requests", 0, Integer.MAX_VALUE),
                            in.readVarint("milliseconds", 0, Long.MAX_VALUE / 1_000_000 + 1) - 1));
        }
        return summary;
    }
}
