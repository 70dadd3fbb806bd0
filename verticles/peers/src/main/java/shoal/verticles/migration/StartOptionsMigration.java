package shoal.verticles.migration;

import java.util.List;

/** A machine in the background notes its options, and a restart repeats them with the version that is installed by then. */
public final class StartOptionsMigration {
    /** Shoal 0.7 has noted it for a machine that {@code run} or {@code pull} had started. */
    private static final String GONE = "--implicit";

    private StartOptionsMigration() {}

    public static List<String> read(List<String> noted) {
        return noted.stream().filter(option -> !option.equals(GONE)).toList();
    }
}
