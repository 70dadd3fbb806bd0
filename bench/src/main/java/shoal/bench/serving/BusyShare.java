package shoal.bench.serving;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.bench.report.Spread;

/** The share of the time in which an NVIDIA card runs a kernel, as nvidia-smi tells it. */
final class BusyShare implements AutoCloseable {
    private static final Pattern LINE = Pattern.compile("(\\d+), (\\d{1,3})");

    /** The driver's figure is of the time before it is asked for. */
    private static final long LAG_NANOS = 200_000_000;

    private record Sample(long nanos, String card, double percent) {}

    private final Queue<Sample> samples = new ConcurrentLinkedQueue<>();
    private @Nullable Process sampler;

    /** Begins to sample, if this machine has the program. */
    void watch() {
        try {
            Process process = new ProcessBuilder(
                            "nvidia-smi",
                            "--query-gpu=index,utilization.gpu",
                            "--format=csv,noheader,nounits",
                            "-lms",
                            "100")
                    .redirectErrorStream(true)
                    .start();
            sampler = process;
            Thread.ofPlatform().daemon().start(() -> {
                try (var lines = process.inputReader()) {
                    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                        hear(System.nanoTime(), line);
                    }
                } catch (IOException closed) { // The race is over.
                }
            });
        } catch (IOException absent) { // The report then has no such column.
        }
    }

    void hear(long nanos, String line) {
        Matcher sample = LINE.matcher(line.strip());
        if (sample.matches()) {
            samples.add(new Sample(nanos, sample.group(1), Double.parseDouble(sample.group(2))));
        }
    }

    /** The median, in percent, of the busiest card: ggml and nvidia-smi may number the cards differently. */
    Optional<Long> since(long nanos) {
        return samples.stream()
                .filter(sample -> sample.nanos - nanos > LAG_NANOS)
                .collect(Collectors.groupingBy(Sample::card, Collectors.mapping(Sample::percent, Collectors.toList())))
                .values()
                .stream()
                .map((List<Double> percents) -> Math.round(Spread.of(percents).median()))
                .max(Long::compare);
    }

    @Override
    public void close() {
        if (sampler != null) {
            sampler.destroy();
        }
    }
}
