package shoal.codec.expert;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import shoal.codec.base.Bounds;

/** How many tokens an expert has computed. */
public record ExpertUse(ExpertId id, int tokens) {
    public ExpertUse {
        Bounds.requireRange("tokens of an expert", tokens, 1, Integer.MAX_VALUE);
    }

    /** The most used first. */
    public static List<ExpertUse> ranked(Map<ExpertId, Integer> tokens, int most) {
        return tokens.entrySet().stream()
                .map(each -> new ExpertUse(each.getKey(), each.getValue()))
                .sorted(Comparator.comparingInt(ExpertUse::tokens).reversed().thenComparing(ExpertUse::id))
                .limit(most)
                .toList();
    }
}
