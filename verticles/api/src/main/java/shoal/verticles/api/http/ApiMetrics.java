package shoal.verticles.api.http;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Timer;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** What is counted of requests and answers. */
public final class ApiMetrics {
    private final PrometheusMeterRegistry registry = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
    private final Counter promptTokens = registry.counter("shoal.prompt.tokens");
    private final Counter generatedTokens = registry.counter("shoal.generated.tokens");
    private final Timer firstToken = Timer.builder("shoal.first.token")
            .description("From a request to its first token")
            .publishPercentileHistogram()
            .minimumExpectedValue(Duration.ofMillis(10))
            .maximumExpectedValue(Duration.ofMinutes(2))
            .register(registry);
    private int running;

    public ApiMetrics() {
        registry.gauge("shoal.generations.running", this, metrics -> metrics.running);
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

    public void first(long micros) {
        firstToken.record(micros, TimeUnit.MICROSECONDS);
    }

    public void answered(int status) {
        registry.counter("shoal.requests", "status", String.valueOf(status)).increment();
    }

    public String scrape() {
        return registry.scrape();
    }
}
