package shoal.core.draft;

import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.core.draft.Proposal.Source;

/** The recent acceptance rates of proposals, by source, by confidence, and by what a second source has said. */
final class DraftAcceptanceStats {
    private static final int MEMORY = 64;
    private static final int GRADES = 10;

    private enum Rival {
        NONE,
        AGREES,
        DIFFERS
    }

    private record Kind(Source source, int grade, Rival rival, boolean copying, Draft.Manner manner) {}

    private record Overall(Source source, int depth, Draft.Manner manner) {}

    private final Map<Kind, AcceptanceRate> kinds = new HashMap<>();
    private final Map<Overall, AcceptanceRate> overall = new HashMap<>();

    /** @param other what another source proposes for the same position */
    AcceptanceRate of(Draft draft, Proposal proposal, @Nullable Proposal other) {
        Rival rival = other == null ? Rival.NONE : other.token() == proposal.token() ? Rival.AGREES : Rival.DIFFERS;
        double own = prior(draft, proposal);
        double theirs = other == null ? 0 : prior(draft, other);
        return draft.own(kinds.computeIfAbsent(
                new Kind(
                        proposal.source(),
                        (int) (proposal.confidence() * GRADES),
                        rival,
                        draft.isCopying(),
                        draft.manner),
                _ -> new AcceptanceRate(
                        rival == Rival.AGREES ? 1 - (1 - own) * (1 - theirs) : own * (1 - theirs) / (1 - own * theirs),
                        MEMORY)));
    }

    private static double prior(Draft draft, Proposal proposal) {
        double told = Math.clamp(proposal.confidence(), 0.05, 0.95);
        return proposal.source() == Source.LOOKUP && draft.isCopying() ? Math.sqrt(told) : told;
    }

    /** What is known before a source is asked. @param depth of the token among those that it gives at once */
    AcceptanceRate overall(Draft draft, Source source, int depth) {
        return draft.own(overall.computeIfAbsent(
                new Overall(source, depth, draft.manner), _ -> new AcceptanceRate(0.65, MEMORY)));
    }
}
