package shoal.verticles.cli;

import java.util.Random;

/** The seed of an end-to-end test's choices, such as which stage it kills: new in each run unless {@code -Dshoal.seed} gives one. */
final class RunSeed {
    private RunSeed() {}

    /** Prints the seed at once, because a timeout's message does not carry it. */
    static long of(Class<?> test) {
        long seed = Long.getLong("shoal.seed", new Random().nextLong());
        System.out.println(test.getSimpleName() + ": replay with -Dshoal.seed=" + seed);
        return seed;
    }
}
