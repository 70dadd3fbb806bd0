package shoal.engine.model;

import java.util.List;
import shoal.codec.base.NodeId;

/** Notes which other nodes compute a part of a stage's batch, so that the stage does not vouch for their values. On the computing thread. */
public final class StageHelpers {
    /** @param exact whether it adds in the CPU's order */
    public record Member(NodeId node, boolean exact) {}

    private List<Member> latest = List.of();

    /** These take part in the batch that begins now. One that is lost in the middle may have sent values before. */
    public void join(List<Member> helpers) {
        latest = helpers;
    }

    /** Returns the helpers that joined last, and forgets them. So call it before a batch too. */
    public List<Member> take() {
        List<Member> taken = latest;
        latest = List.of();
        return taken;
    }
}
