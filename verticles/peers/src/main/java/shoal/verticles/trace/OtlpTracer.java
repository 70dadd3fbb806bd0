package shoal.verticles.trace;

import io.opentelemetry.api.common.AttributeKey;
import io.opentelemetry.api.common.Attributes;
import io.opentelemetry.api.common.AttributesBuilder;
import io.opentelemetry.api.trace.SpanContext;
import io.opentelemetry.api.trace.SpanKind;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.api.trace.TraceFlags;
import io.opentelemetry.api.trace.TraceState;
import io.opentelemetry.context.Context;
import io.opentelemetry.exporter.otlp.http.trace.OtlpHttpSpanExporter;
import io.opentelemetry.sdk.resources.Resource;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.export.BatchSpanProcessor;
import io.opentelemetry.sdk.trace.samplers.Sampler;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.LoggerFactory;
import shoal.codec.wire.TraceContext;

/** Sends spans in batches from a thread of its own. Its queue is bounded, so a slow collector loses spans and delays no request. */
final class OtlpTracer implements Tracer {
    private static final Duration BATCH_DELAY = Duration.ofSeconds(1);
    private static final Duration FLUSH_BOUND = Duration.ofSeconds(3);

    private final SdkTracerProvider provider;
    private final ReportingExporter exporter;
    private final io.opentelemetry.api.trace.Tracer sdk;

    private OtlpTracer(SdkTracerProvider provider, ReportingExporter exporter) {
        this.exporter = exporter;
        this.provider = provider;
        sdk = provider.get("shoal");
    }

    static Tracer open(TraceExport export) {
        var exporter = OtlpHttpSpanExporter.builder().setEndpoint(export.url().toString());
        export.headers().forEach(exporter::addHeader);
        AttributesBuilder resource = Attributes.builder();
        export.resource().forEach(resource::put);
        LoggerFactory.getLogger(OtlpTracer.class).info("traces go to {}", export.url());
        var reporting = new ReportingExporter(exporter.build(), export.url());
        return new OtlpTracer(
                SdkTracerProvider.builder()
                        .addResource(Resource.create(resource.build()))
                        .setSampler(Sampler.parentBased(Sampler.traceIdRatioBased(export.percent() / 100.0)))
                        .addSpanProcessor(BatchSpanProcessor.builder(reporting)
                                .setScheduleDelay(BATCH_DELAY)
                                .build())
                        .build(),
                reporting);
    }

    @Override
    public Span begin(String name, Kind kind, @Nullable TraceContext parent, long startNanos) {
        Context above = parent == null
                ? Context.root()
                : Context.root()
                        .with(io.opentelemetry.api.trace.Span.wrap(SpanContext.createFromRemoteParent(
                                parent.traceId(),
                                parent.spanId(),
                                parent.sampled() ? TraceFlags.getSampled() : TraceFlags.getDefault(),
                                TraceState.getDefault())));
        long epochOffset = ChronoUnit.NANOS.between(Instant.EPOCH, Instant.now()) - System.nanoTime();
        return begin(name, SpanKind.valueOf(kind.name()), above, startNanos, epochOffset);
    }

    private Span begin(String name, SpanKind kind, Context parent, long startNanos, long epochOffset) {
        return new SdkSpan(
                sdk.spanBuilder(name)
                        .setSpanKind(kind)
                        .setParent(parent)
                        .setStartTimestamp(startNanos + epochOffset, TimeUnit.NANOSECONDS)
                        .startSpan(),
                epochOffset);
    }

    @Override
    public void close() {
        provider.shutdown().join(FLUSH_BOUND.toMillis(), TimeUnit.MILLISECONDS);
        exporter.mute();
    }

    private final class SdkSpan implements Span {
        private final io.opentelemetry.api.trace.Span span;

        /** Children share it, so that they lie within their parent even if the wall clock is set meanwhile. */
        private final long epochOffset;

        SdkSpan(io.opentelemetry.api.trace.Span span, long epochOffset) {
            this.span = span;
            this.epochOffset = epochOffset;
        }

        @Override
        public TraceContext context() {
            SpanContext ids = span.getSpanContext();
            return new TraceContext(
                    HexFormat.fromHexDigitsToLong(ids.getTraceId(), 0, 16),
                    HexFormat.fromHexDigitsToLong(ids.getTraceId(), 16, 32),
                    HexFormat.fromHexDigitsToLong(ids.getSpanId()),
                    ids.isSampled());
        }

        @Override
        public boolean isRecording() {
            return span.isRecording();
        }

        @Override
        public Span child(String name) {
            return begin(name, SpanKind.INTERNAL, Context.root().with(span), System.nanoTime(), epochOffset);
        }

        @Override
        public Span set(String key, String value) {
            span.setAttribute(key, value);
            return this;
        }

        @Override
        public Span set(String key, List<String> values) {
            span.setAttribute(AttributeKey.stringArrayKey(key), values);
            return this;
        }

        @Override
        public Span set(String key, long value) {
            span.setAttribute(key, value);
            return this;
        }

        @Override
        public Span set(String key, double value) {
            span.setAttribute(key, value);
            return this;
        }

        @Override
        public Span set(String key, boolean value) {
            span.setAttribute(key, value);
            return this;
        }

        @Override
        public Span fail(String errorType) {
            span.setStatus(StatusCode.ERROR).setAttribute("error.type", errorType);
            return this;
        }

        @Override
        public void end(long nanos) {
            span.end(nanos + epochOffset, TimeUnit.NANOSECONDS);
        }
    }
}
