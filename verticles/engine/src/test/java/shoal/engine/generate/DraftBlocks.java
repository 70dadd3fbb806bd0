package shoal.engine.generate;

/** Lets the tests of other packages look into a {@link DraftBlock}. */
public final class DraftBlocks {
    private DraftBlocks() {}

    /** The logits behind the last guess. */
    public static float[] lastLogits(DraftBlock block, int vocabulary) {
        float[] logits = new float[vocabulary];
        for (int token = 0; token < vocabulary; token++) {
            logits[token] = block.lastLogit(token);
        }
        return logits;
    }
}
