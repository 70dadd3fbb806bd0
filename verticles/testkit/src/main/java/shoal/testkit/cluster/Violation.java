package shoal.testkit.cluster;

/** The simulated cluster has broken one of its promises. */
final class Violation extends AssertionError {
    Violation(String what) {
        super(what);
    }

    static void unless(boolean holds, String what) {
        if (!holds) {
            throw new Violation(what);
        }
    }
}
