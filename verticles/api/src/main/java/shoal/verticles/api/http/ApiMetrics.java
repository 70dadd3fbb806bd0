package shoal.verticles.api.http;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.Timer;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** Counts and times requests and answers. */
public final class ApiMetrics {
    private final PrometheusMeterRegistry registry = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
    private final Counter promptTokens = counter("shoal.prompt.tokens", "Tokens of accepted prompts");
    private final Counter generatedTokens = counter("shoal.generated.tokens", "Tokens of answers");
    private final Timer firstToken = Timer.builder("shoal.first.token")
            .description("Time from a request to its first token")
            .publishPercentileHistogram()
            .minimumExpectedValue(Duration.ofMillis(10))
            .maximumExpectedValue(Duration.ofMinutes(2))
            .register(registry);
    private final Timer perToken = histogram(
            "shoal.time.per.output.token", "Mean time between the tokens of an answer", Duration.ofMillis(1), 14);
    private final Timer generation =
            histogram("shoal.generation.duration", "Time from a request to its last token", Duration.ofMillis(50), 15);
    private int running;

    public ApiMetrics() {
        Gauge.builder("shoal.generations.running", this, metrics -> metrics.running)
                .description("Requests for text that run or wait")
                .register(registry);
        // A series that first appears with the value 1 has no rate, which would hide the first error.
        IntStream.of(200, 429, 500, 502, 503).forEach(this::requests);
    }

    private Counter counter(String name, String description) {
        return Counter.builder(name).description(description).register(registry);
    }

    /** Each bucket reaches twice as far as the one before. */
    private Timer histogram(String name, String description, Duration first, int buckets) {
        return Timer.builder(name)
                .description(description)
                .serviceLevelObjectives(IntStream.range(0, buckets)
                        .mapToObj(i -> first.multipliedBy(1L << i))
                        .toArray(Duration[]::new))
                .register(registry);
    }

    private Counter requests(int status) {
        return Counter.builder("shoal.requests")
                .description("HTTP requests for a model, and failed requests of any kind")
                .tag("status", String.valueOf(status))
                .register(registry);
    }

    public void countWaiting(Supplier<Number> requests) {
        Gauge.builder("shoal.requests.waiting", requests)
                .description("Requests that wait at this machine, before a coordinator gets them")
                .register(registry);
    }

    public void begun() {
        running++;
    }

    public void over() {
        running--;
    }

    public void prompt(int tokens) {
        promptTokens.increment(tokens);
    }

    public void token() {
        generatedTokens.increment();
    }

    public double generatedTokens() {
        return generatedTokens.count();
    }

    public void generated(int tokens, long firstTokenMicros, long totalMicros) {
        firstToken.record(firstTokenMicros, TimeUnit.MICROSECONDS);
        generation.record(totalMicros, TimeUnit.MICROSECONDS);
        if (tokens > 1) {
            perToken.record((totalMicros - firstTokenMicros) / (tokens - 1), TimeUnit.MICROSECONDS);
        }
    }

    public void answered(int status) {
        requests(status).increment();
    }

    public String scrape() {
        return registry.scrape();
    }
}
