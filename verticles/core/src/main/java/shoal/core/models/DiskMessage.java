package shoal.core.models;

import java.util.Arrays;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.MembershipFrame;
import shoal.core.member.Member;
import shoal.core.member.Roster;

/** What a machine tells of its disk, in a {@link MembershipFrame.Models}. */
public record DiskMessage(
        DiskReport report, DiskIntent intent, @Nullable Attachment attachment) {
    /** Of a machine that has told nothing. */
    public static final DiskMessage NONE = new DiskMessage(DiskReport.NONE, DiskIntent.NONE, null);

    private static final int MAX_ROOTS = 1 << 17;

    public sealed interface Attachment {}

    /** Asks the receiver to look at the {@link CopyPlan}. */
    public record Reminder() implements Attachment {}

    /**
     * Asks a controller what it knows of all disks.
     *
     * @param known the {@link SharedSurvey#version} that the sender has; 0 for none
     * @param isWatched whether a person looks at it, so that reports which have grown old are asked for again
     */
    public record AskSurvey(long known, boolean isWatched) implements Attachment {}

    /** @param changed the rows that differ from the version that the question has named */
    public record SharedSurvey(long version, Map<NodeId, Row> changed) implements Attachment {}

    /** A {@link MemberDisk} without its member, whom the receiver's own roster has. */
    public record Row(MemberDisk.State state, long offSinceMillis, DiskMessage told) {
        public static Row of(MemberDisk disk) {
            return new Row(disk.state(), disk.offSinceMillis(), new DiskMessage(disk.report(), disk.intent(), null));
        }
    }

    public MemberDisk of(Member sender, MemberDisk.State state, long offSinceMillis) {
        return new MemberDisk(sender, state, offSinceMillis, report, intent);
    }

    /** What is worth remembering. A deletion counts only in the reply that tells of it, since no message tells of its end. */
    public DiskMessage lasting() {
        return new DiskMessage(report, new DiskIntent(intent.mirrored(), Set.of()), null);
    }

    /** Whether a file has come, gone or become whole, or the sender mirrors other models. More pieces of a download are no news. */
    public boolean isNewsAfter(DiskMessage earlier) {
        return !intent.mirrored().equals(earlier.intent.mirrored())
                || !outline().equals(earlier.outline());
    }

    private List<?> outline() {
        return report.held().stream()
                .map(held -> List.of(
                        held.root(), held.pieces().isEmpty(), held.pieces().isFull(), held.owedBytes() > 0))
                .toList();
    }

    public DiskMessage with(@Nullable Attachment other) {
        return new DiskMessage(report, intent, other);
    }

    public byte[] toBytes() {
        var out = new ByteWriter().putBytes(report.toBytes());
        putRoots(out, intent.mirrored());
        putRoots(out, intent.deleting());
        switch (attachment) {
            case null -> out.putVarint(0);
            case Reminder() -> out.putVarint(1);
            case AskSurvey(long known, boolean isWatched) ->
                out.putVarint(2).putLong(known).putVarint(isWatched ? 1 : 0);
            case SharedSurvey(long version, Map<NodeId, Row> changed) -> {
                out.putVarint(3).putLong(version).putVarint(changed.size());
                changed.forEach((machine, row) -> out.putHash(machine.hash())
                        .putVarint(row.state.ordinal())
                        .putLong(row.offSinceMillis)
                        .putSizedBytes(row.told.toBytes()));
            }
        }
        return out.toBytes();
    }

    private static void putRoots(ByteWriter out, Set<Hash256> roots) {
        out.putVarint(roots.size());
        roots.stream().sorted().forEach(out::putHash);
    }

    /**  @throws MalformedException if it is none */
    public static DiskMessage parse(byte[] bytes) {
        var in = new ByteCursor(bytes);
        return readUpToAttachment(in).with(readAttachment(in));
    }

    /**
     * A stored one may end after its report, or before that report's waits. Zeros stand for the empty lists that it
     * lacks.
     */
    public static DiskMessage parseStored(byte[] bytes) {
        int emptyLists = 4;
        return parse(Arrays.copyOf(bytes, bytes.length + emptyLists));
    }

    private static DiskMessage readUpToAttachment(ByteCursor in) {
        return new DiskMessage(DiskReport.read(in), new DiskIntent(readRoots(in), readRoots(in)), null);
    }

    private static @Nullable Attachment readAttachment(ByteCursor in) {
        return switch ((int) in.readVarint("attachment", 0, 3)) {
            case 1 -> new Reminder();
            case 2 -> new AskSurvey(in.readLong("version"), in.readVarint("watched", 0, 1) == 1);
            case 3 -> new SharedSurvey(in.readLong("version"), readRows(in));
            default -> null;
        };
    }

    private static Map<NodeId, Row> readRows(ByteCursor in) {
        var rows = new LinkedHashMap<NodeId, Row>();
        MemberDisk.State[] states = MemberDisk.State.values();
        for (int left = in.readCount("machines", Roster.MAX_MEMBERS, Hash256.SIZE_BYTES); left > 0; left--) {
            rows.put(
                    new NodeId(in.readHash("machine")),
                    new Row(
                            states[(int) in.readVarint("state", 0, states.length - 1)],
                            in.readLong("off since"),
                            readUpToAttachment(
                                    new ByteCursor(in.readSizedBytes("report", MembershipFrame.Models.MAX_BYTES)))));
        }
        return rows;
    }

    private static Set<Hash256> readRoots(ByteCursor in) {
        var roots = new HashSet<Hash256>();
        for (int left = in.readCount("roots", MAX_ROOTS, Hash256.SIZE_BYTES); left > 0; left--) {
            roots.add(in.readHash("root"));
        }
        return roots;
    }
}
