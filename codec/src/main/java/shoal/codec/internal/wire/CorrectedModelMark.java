package shoal.codec.internal.wire;

import java.util.List;

/**
 * Marks the reduction order of a model that Shoal 0.5 computes otherwise than its publisher. All that compares orders then keeps the pages
 * and claims of the two versions apart. The mark stands before that of {@link Int8CacheMark}, and files and claims have it too.
 */
public final class CorrectedModelMark {
    private static final String MARK = ", corrected";
    private static final String MIXED = ", partly corrected";

    private CorrectedModelMark() {}

    public static String marked(String order, boolean corrected) {
        return corrected ? order + MARK : order;
    }

    public static boolean isMarked(String order) {
        return Int8CacheMark.unmarked(order).endsWith(MARK);
    }

    /** Whether it is of a pipeline with stages of both versions. */
    public static boolean isMixed(String order) {
        return Int8CacheMark.unmarked(order).endsWith(MIXED);
    }

    /** The mark of a pipeline whose stages have these orders. */
    public static String markOf(List<String> stages) {
        long marked = stages.stream().filter(CorrectedModelMark::isMarked).count();
        return marked == 0 ? "" : marked == stages.size() ? MARK : MIXED;
    }

    /** Names the pages of other kernels that a pipeline may go on with. One of both versions takes only its own. */
    public static String foreign(String order, String own, boolean int8) {
        return isMixed(own) ? own : Int8CacheMark.marked(marked(order, isMarked(own)), int8);
    }
}
