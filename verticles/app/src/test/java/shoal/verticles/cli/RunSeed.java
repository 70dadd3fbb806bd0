package shoal.verticles.cli;

/** The seed of an end-to-end test's choices, such as which stage it kills. A deep run draws a new one. */
final class RunSeed {
    private RunSeed() {}

    /** Prints the seed at once, because a timeout's message does not carry it. */
    static long of(Class<?> test) {
        long seed = Long.getLong("shoal.seed", 1);
        System.out.println(test.getSimpleName() + ": replay with -Dshoal.seed=" + seed);
        return seed;
    }
}
