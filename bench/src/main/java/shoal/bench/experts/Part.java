package shoal.bench.experts;

import shoal.bench.report.Report;

/** One group of figures of {@code ./shoal bench experts}. */
@FunctionalInterface
interface Part {
    /** Adds rows of the columns "what", "value" and "unit", and its ratios. A wrong answer is a {@link Report#fail}. */
    void measure(Setup setup, Report report) throws Exception;
}
