package shoal.core.serving;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.audit.SignedClaim;

/** What came of an {@link EngineEffect.Check}. */
public sealed interface CheckOutcome {
    /**
     * @param claims of each stage
     * @param audits of each stage, the last that agreed; null where none has
     * @param confirmed how many positions audits have confirmed in all stages that can be audited
     * @param lastToken the one after the claims' last position
     */
    record Passed(List<SignedClaim> claims, List<@Nullable SignedClaim> audits, int confirmed, int lastToken)
            implements CheckOutcome {}

    /** @param suspects one of whom is at fault, unless stages were lost meanwhile */
    record Unclear(String why, List<NodeId> suspects) implements CheckOutcome {}

    /** The answer may be wrong. */
    record Spoiled(String why, List<NodeId> suspects) implements CheckOutcome {}
}
