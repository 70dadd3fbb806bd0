package shoal.codec.base;

/** The lengths of context for which placements and devices leave room. */
public final class ContextLengths {
    /** Unless a context length is set, placements leave room for so many positions. */
    public static final int USUAL = 4096;

    /** Where it costs no speed, placements leave room for so many. A coding agent's first turn has half as many. */
    public static final int ROOMY = 32_768;

    /** Every coding agent works with so many positions. Placements prefer this to {@link #ROOMY}. */
    public static final int AGENT = 49_152;

    /** A model that fits only with fewer positions is refused. */
    public static final int LEAST = 256;

    private ContextLengths() {}
}
