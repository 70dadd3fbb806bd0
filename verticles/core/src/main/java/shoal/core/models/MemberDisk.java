package shoal.core.models;

import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.core.member.Member;

/**
 * What is known of one member and its disk.
 *
 * @param offSinceMillis since 1970; it counts only while the machine is {@link State#OFF}
 * @param report its last one, also while it is off
 */
public record MemberDisk(Member member, State state, long offSinceMillis, DiskReport report, DiskIntent intent) {
    /** A state's place in this list is its number on the wire. */
    public enum State {
        /** It has told of its disk since it was last off. */
        ON,
        /** It may be on, but has not told yet; or it runs another version. */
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

    public DiskSurvey.Seen seen() {
        return new DiskSurvey.Seen(member, isOn(), report);
    }

    public boolean mirrors(Hash256 weights) {
        return intent.mirrored().contains(weights);
    }

    public boolean isDeleting(Hash256 file) {
        return intent.deleting().contains(file);
    }

    public boolean hasWhole(ModelFiles files) {
        return files.all().stream()
                .allMatch(file -> report.of(file.piecesRoot())
                        .filter(held -> held.pieces().isFull())
                        .isPresent());
    }
}
