package shoal.verticles.trace;

import io.opentelemetry.sdk.common.CompletableResultCode;
import io.opentelemetry.sdk.trace.data.SpanData;
import io.opentelemetry.sdk.trace.export.SpanExporter;
import java.net.URI;
import java.util.Collection;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.logging.Level;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Logs one line when the collector stops taking spans and one when it is back. The SDK would print a stack trace for each batch. */
final class ReportingExporter implements SpanExporter {
    private static final Logger LOG = LoggerFactory.getLogger(ReportingExporter.class);

    /** The JDK forgets the level of a logger that nothing refers to. */
    private static final java.util.logging.Logger SDK_LOG = java.util.logging.Logger.getLogger("io.opentelemetry");

    private final SpanExporter exporter;
    private final URI url;
    private final AtomicBoolean failing = new AtomicBoolean();
    private volatile boolean muted;

    ReportingExporter(SpanExporter exporter, URI url) {
        this.exporter = exporter;
        this.url = url;
        SDK_LOG.setLevel(Level.OFF);
    }

    @Override
    public CompletableResultCode export(Collection<SpanData> spans) {
        CompletableResultCode result = exporter.export(spans);
        return result.whenComplete(() -> {
            boolean failed = !result.isSuccess();
            if (muted || failing.getAndSet(failed) == failed) {
                return;
            }
            if (failed) {
                LOG.warn(
                        "spans are dropped: {} does not take them ({}). Check that it is a collector's OTLP/HTTP port, usually 4318.",
                        url,
                        reason(result));
            } else {
                LOG.info("{} takes spans again", url);
            }
        });
    }

    /** An export that outlives its role must not write into the log of the roles that go on. */
    void mute() {
        muted = true;
    }

    private static String reason(CompletableResultCode result) {
        Throwable failure = result.getFailureThrowable();
        if (failure instanceof io.opentelemetry.exporter.internal.FailedExportException.HttpExportException refused
                && refused.getResponse() != null) {
            return "status " + refused.getResponse().getStatusCode();
        }
        Throwable cause = failure == null || failure.getCause() == null ? failure : failure.getCause();
        return String.valueOf(cause);
    }

    @Override
    public CompletableResultCode flush() {
        return exporter.flush();
    }

    @Override
    public CompletableResultCode shutdown() {
        return exporter.shutdown();
    }
}
