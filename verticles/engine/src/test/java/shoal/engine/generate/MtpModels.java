package shoal.engine.generate;

/** Lets the tests of other packages look into a {@link MtpDrafter}. */
public final class MtpModels {
    private MtpModels() {}

    /** The logits behind the last guess. */
    public static float[] lastLogits(MtpDrafter block, int vocabulary) {
        float[] logits = new float[vocabulary];
        for (int token = 0; token < vocabulary; token++) {
            logits[token] = block.lastLogit(token);
        }
        return logits;
    }
}
