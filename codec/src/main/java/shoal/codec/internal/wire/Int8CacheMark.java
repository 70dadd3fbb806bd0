package shoal.codec.internal.wire;

/**
 * Marks the reduction order of stages whose KV cache is int8. A node may change between that cache and F16 (docs/adr/0075), and with this
 * mark all that compares orders keeps their pages and answers apart. Files and claims name the cache by themselves, and have no mark.
 */
public final class Int8CacheMark {
    private static final String MARK = ", int8 cache";

    private Int8CacheMark() {}

    public static boolean isMarked(String order) {
        return order.endsWith(MARK);
    }

    public static String marked(String order, boolean int8) {
        return int8 ? order + MARK : order;
    }

    public static String unmarked(String order) {
        return isMarked(order) ? order.substring(0, order.length() - MARK.length()) : order;
    }
}
