package shoal.verticles.machine;

/**
 * Gives the heap's garbage back to the system. The serial collector grows its old generation to the heap's limit before it collects it, and
 * each load of a model leaves a vocabulary there.
 */
final class HeapTrimmer {
    private static final long AT_REST_BYTES = 64L << 20;

    /** A collection stops all answers for about a tenth of a second, so it seldom comes among them. */
    private static final long IN_USE_BYTES = 512L << 20;

    private long liveBytes = usedBytes();

    /** It blocks. */
    synchronized void collectIfMuch(boolean isIdle) {
        if (usedBytes() - liveBytes > (isIdle ? AT_REST_BYTES : IN_USE_BYTES)) {
            System.gc();
            liveBytes = usedBytes();
        }
    }

    private static long usedBytes() {
        return Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory();
    }
}
