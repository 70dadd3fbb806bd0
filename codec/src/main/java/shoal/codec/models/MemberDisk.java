package shoal.codec.models;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.member.Member;

/**
 * What is known of one member and its disk.
 *
 * @param offSinceMillis since 1970; it counts only while the machine is {@link State#OFF}
 * @param report its last one, also while it is off
 * @param intent null if the report is from an earlier version, or if there is none
 */
public record MemberDisk(
        Member member,
        State state,
        long offSinceMillis,
        DiskReport report,
        @Nullable DiskIntent intent) {
    /** A state's place in this list is its number on the wire. */
    public enum State {
        /** It has told of its disk since it was last off. */
        ON,
        /** It may be on, but has not told yet. */
        UNHEARD,
        OFF
    }

    public NodeId id() {
        return member.id();
    }

    public boolean isOn() {
        return state == State.ON;
    }

    /** The same of a machine that has failed to reply. */
    public MemberDisk unheard() {
        return new MemberDisk(member, State.UNHEARD, 0, report, intent);
    }

    public Survey.Seen seen() {
        return new Survey.Seen(member, isOn(), report);
    }

    /** Whether it runs a version before 0.7, which follows no {@link CopyPlan}. */
    public boolean isOlder() {
        return intent == null && (isOn() || !report.equals(DiskReport.NONE));
    }

    public boolean mirrors(Hash256 weights) {
        return intent != null && intent.mirrored().contains(weights);
    }

    public boolean isDeleting(Hash256 file) {
        return intent != null && intent.deleting().contains(file);
    }

    public boolean hasWhole(ModelFiles files) {
        return files.all().stream()
                .allMatch(file -> report.of(file.piecesRoot())
                        .filter(held -> held.pieces().isFull())
                        .isPresent());
    }
}
