package shoal.verticles.machine;

/**
 * Gives the heap's garbage back to the system. The serial collector grows its old generation to the heap's limit before it collects it, and
 * each load of a model leaves a vocabulary there.
 */
final class HeapTrimmer {
    private static final long AT_REST_BYTES = 32L << 20;

    /** A collection stops all answers for about a tenth of a second, so among them it waits for garbage of this part of the machine's offer. */
    private static final int IN_USE_PART = 32;

    private static final long MOST_IN_USE_BYTES = 512L << 20;

    private long liveBytes = usedBytes();
    private boolean hasUnloaded;

    /** What was alive at the last collection may be garbage now. */
    synchronized void unloaded() {
        hasUnloaded = true;
    }

    /** It blocks. @param memoryBytes what the machine gives to models */
    synchronized void collectIfMuch(boolean isIdle, long memoryBytes) {
        long mostBytes =
                isIdle ? AT_REST_BYTES : Math.clamp(memoryBytes / IN_USE_PART, AT_REST_BYTES, MOST_IN_USE_BYTES);
        if (usedBytes() - liveBytes > mostBytes || hasUnloaded && usedBytes() > mostBytes) {
            System.gc();
            liveBytes = usedBytes();
            hasUnloaded = false;
        }
    }

    private static long usedBytes() {
        return Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory();
    }
}
