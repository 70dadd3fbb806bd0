package shoal.codec.pipeline;

/** What a placement costs beyond its weights, depending on where the model is cut. Parts are counted as in the planner's question. */
public interface CutCosts {
    /** All cuts are alike, and only weights take memory. */
    CutCosts NONE = new CutCosts() {
        @Override
        public long wayNanos(int part) {
            return 0;
        }

        @Override
        public long contextBytes(int firstPart, int lastPart) {
            return 0;
        }
    };

    /** What a cut before this part adds to a token's way, because its rows are wider than usual. It is 0 for the first part. */
    long wayNanos(int part);

    /** The memory of one sequence in a stage of these parts. It need not be a sum over them: layers can share keys and values. */
    long contextBytes(int firstPart, int lastPart);
}
