/** Microbenchmarks: one operation against a rival on the same work, in one run, with its answer checked. Start at {@code MatMulBenchmark}. */
@NullMarked
package shoal.bench.micro;

import org.jspecify.annotations.NullMarked;
