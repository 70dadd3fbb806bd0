package shoal.codec.group;

import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/**
 * A coordinator's order that some nodes compute a stage together.
 *
 * @param file the pieces root of the file that has the layers
 * @param members by rank; the first one runs the stage in the pipeline
 * @param forced as in {@link Balance}
 * @param serves matters only to the leader
 */
public record Assignment(
        Hash256 file,
        String name,
        long size,
        LayerRange layers,
        List<Contact> members,
        RowShares deal,
        boolean forced,
        Serves serves) {
    public static final int MAX_NAME_BYTES = 255;

    public Assignment {
        members = List.copyOf(members);
        Bounds.requireText("file name", name, MAX_NAME_BYTES);
        Bounds.requireRange("file size", size, 0, Long.MAX_VALUE);
        Bounds.requireRange("members", members.size(), deal.members(), deal.members());
        Bounds.requireRange(
                "different members",
                members.stream().map(Contact::id).distinct().count(),
                members.size(),
                members.size());
    }

    /** A group for all steps. */
    public Assignment(
            Hash256 file,
            String name,
            long size,
            LayerRange layers,
            List<Contact> members,
            RowShares deal,
            boolean forced) {
        this(file, name, size, layers, members, deal, forced, Serves.ALL);
    }

    public Assignment serving(Serves steps) {
        return new Assignment(file, name, size, layers, members, deal, forced, steps);
    }

    public NodeId leader() {
        return members.getFirst().id();
    }

    /** Is -1 for a node that is no member. */
    public int rankOf(NodeId node) {
        return members.stream().map(Contact::id).toList().indexOf(node);
    }
}
