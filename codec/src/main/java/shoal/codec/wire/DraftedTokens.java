package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;

import java.util.List;

/** The tokens that may follow a session's last chosen one. */
public record DraftedTokens(long session, List<Integer> tokens) {
    public DraftedTokens {
        requireRange("guessed tokens", tokens.size(), 1, Slice.MAX_DRAFTED);
        tokens.forEach(token -> requireRange("guessed token", token, 0, Integer.MAX_VALUE));
        tokens = List.copyOf(tokens);
    }
}
