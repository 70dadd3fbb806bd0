package shoal.verticles.cli.common;

import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** The text of a progress bar. */
final class BarText {
    /** A line of this length does not wrap on a terminal of 80 columns. */
    static final int COLUMNS = 79;

    private static final int NAME_COLUMNS = 24;
    private static final int CELLS = 16;
    private static final int MAX_DAYS = 999;

    private BarText() {}

    /** One line of {@link #COLUMNS}: name, share, rate, time left where that is known, and last the bar, which a narrow terminal cuts. */
    static String of(String file, long done, long size, double rate, @Nullable Long left) {
        if (size < 0) {
            return fitted(
                    String.format(Locale.ROOT, "%s %,.1f MB %,8.1f MB/s", shortened(file), done / 1e6, rate / 1e6));
        }
        int cells = size == 0 ? CELLS : (int) (CELLS * (double) done / size);
        String line = String.format(
                Locale.ROOT,
                "%s %3d %% %s %-13s [%s%s]",
                shortened(file),
                size == 0 ? 100 : (int) (100.0 * done / size),
                String.format(
                        Locale.ROOT, rate < 1e11 ? "%,8.1f MB/s" : "%,.0f GB/s", rate / (rate < 1e11 ? 1e6 : 1e9)),
                left == null ? "" : time(left),
                "#".repeat(cells),
                "-".repeat(CELLS - cells));
        return fitted(line);
    }

    private static String fitted(String line) {
        return line.length() > COLUMNS ? line.substring(0, COLUMNS) : line + " ".repeat(COLUMNS - line.length());
    }

    /** The ends of long names tell them apart: {@code qwen3-235b-…f-00005.gguf}. */
    private static String shortened(String file) {
        int tail = NAME_COLUMNS / 2;
        return file.length() <= NAME_COLUMNS
                ? file
                : file.substring(0, NAME_COLUMNS - tail - 1) + "…" + file.substring(file.length() - tail);
    }

    private static String time(long seconds) {
        if (seconds >= 100 * 3600) {
            return seconds / 86_400 > MAX_DAYS ? "" : seconds / 86_400 + " days left";
        }
        return seconds < 3600
                ? String.format(Locale.ROOT, "%d:%02d left", seconds / 60, seconds % 60)
                : String.format(Locale.ROOT, "%d:%02d:%02d left", seconds / 3600, seconds / 60 % 60, seconds % 60);
    }
}
