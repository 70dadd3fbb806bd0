package shoal.bridge.kernel;

/** Marks batches that only warm up or measure a stage. No other stage loses its place on a device to them. */
public final class DryRun {
    private static final ScopedValue<Boolean> UNDER_WAY = ScopedValue.newInstance();

    private DryRun() {}

    public static void of(Runnable batches) {
        ScopedValue.where(UNDER_WAY, true).run(batches);
    }

    public static boolean isUnderWay() {
        return UNDER_WAY.isBound();
    }
}
