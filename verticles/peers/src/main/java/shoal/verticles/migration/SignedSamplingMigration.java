package shoal.verticles.migration;

import shoal.codec.base.MalformedException;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.ThinkingBudget;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/**
 * Receipts and evidence of Shoal 0.7 have a budget for thinking as a comment before the grammar. Their bytes are signed, so they stay as
 * they are, and are translated only for the sampler that checks them.
 */
public final class SignedSamplingMigration {
    private static final String COMMENT = "# shoal thinking ";
    private static final String NO_GRAMMAR = " # no other grammar";

    private SignedSamplingMigration() {}

    /** @throws MalformedException if the comment cannot be read */
    public static Sampling read(Sampling signed) {
        String[] lines = signed.grammar().split("\n", 2);
        if (lines.length < 2 || !lines[0].startsWith(COMMENT)) {
            return signed;
        }
        try {
            return signed.withGrammar(lines[1].endsWith(NO_GRAMMAR) ? "" : lines[1])
                    .withThinking(
                            JsonMapper.shared().readValue(lines[0].substring(COMMENT.length()), ThinkingBudget.class));
        } catch (JacksonException unreadable) {
            throw new MalformedException("the grammar's first comment is no budget for thinking", unreadable);
        }
    }
}
