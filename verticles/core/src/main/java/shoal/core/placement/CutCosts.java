package shoal.core.placement;

import java.util.List;
import shoal.codec.base.LayerRange;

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

    /** For layers that each take so many bytes for a position. */
    static CutCosts even(List<LayerRange> parts, long bytesPerPosition, int positions) {
        return new CutCosts() {
            @Override
            public long wayNanos(int part) {
                return 0;
            }

            @Override
            public long contextBytes(int firstPart, int lastPart) {
                return (parts.get(lastPart).last() + 1L - parts.get(firstPart).first()) * bytesPerPosition * positions;
            }

            @Override
            public int positions() {
                return positions;
            }

            @Override
            public CutCosts withPositions(int others) {
                return even(parts, bytesPerPosition, others);
            }
        };
    }

    /** What a cut before this part adds to a token's way, because its rows are wider than usual. It is 0 for the first part. */
    long wayNanos(int part);

    /** The memory of one sequence in a stage of these parts. It need not be a sum over them: layers can share keys and values. */
    long contextBytes(int firstPart, int lastPart);

    /** The length of that sequence; 0 if the costs do not depend on one. */
    default int positions() {
        return 0;
    }

    /** The same costs for a sequence of another length, or of the longest that the model has. */
    default CutCosts withPositions(int positions) {
        return this;
    }
}
