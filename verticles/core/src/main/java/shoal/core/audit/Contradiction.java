package shoal.core.audit;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Sampling;

/**
 * Claims of one pipeline that do not fit each other or the tokens. Either side may be at fault, so this convicts
 * neither.
 *
 * @param before the stage that gave, or -1 if it is the coordinator
 * @param after the stage that took, or -1 if it is the coordinator
 */
public record Contradiction(int before, int after, String what) {
    /**
     * @param claims one for each stage, null where a stage signed none
     * @param tokens the sequence, with the token that follows the claims' last position
     * @return the first one, or null
     */
    public static @Nullable Contradiction among(
            List<? extends @Nullable Claim> claims, Sampling sampling, int promptSize, List<Integer> tokens) {
        int length = tokens.size() - 1;
        Claim previous = null;
        for (int stage = 0; stage < claims.size(); stage++) {
            Claim claim = claims.get(stage);
            if (claim != null) {
                String layers = "layers " + claim.setup().layers();
                if (claim.length() != length) {
                    return new Contradiction(
                            stage, -1, layers + " signed for " + claim.length() + " positions, not for " + length);
                }
                if (stage == 0 && !claim.input().equals(HashChain.ofTokens(tokens.subList(0, length)))) {
                    return new Contradiction(-1, 0, layers + " signed that they were given other tokens");
                }
                if (previous != null
                        && (!previous.output().equals(claim.input())
                                || previous.setup().output() != claim.setup().input())) {
                    return new Contradiction(
                            stage - 1,
                            stage,
                            layers + " signed for another input than layers "
                                    + previous.setup().layers() + " signed as their output");
                }
                if (stage == claims.size() - 1 && !hasChosen(claim, sampling, promptSize, tokens)) {
                    return new Contradiction(
                            stage, -1, layers + " signed that they chose other tokens, or by other settings");
                }
            }
            previous = claim;
        }
        return null;
    }

    private static boolean hasChosen(Claim claim, Sampling sampling, int promptSize, List<Integer> tokens) {
        Claim.Choice choice = claim.choice();
        return choice != null
                && choice.first() >= promptSize
                && choice.first() < tokens.size()
                && choice.equals(Choosing.of(sampling, promptSize, choice.first(), choice.state(), tokens)
                        .summary())
                && claim.output().equals(HashChain.ofTokens(tokens.subList(choice.first(), tokens.size())));
    }
}
