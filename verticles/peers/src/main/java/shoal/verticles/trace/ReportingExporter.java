package shoal.verticles.trace;

import io.opentelemetry.sdk.common.CompletableResultCode;
import io.opentelemetry.sdk.trace.data.SpanData;
import io.opentelemetry.sdk.trace.export.SpanExporter;
import java.net.URI;
import java.util.Collection;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Logs one line when the collector stops taking spans and one when it is back. The SDK would print a stack trace for each batch. */
final class ReportingExporter implements SpanExporter {
    private static final Logger LOG = LoggerFactory.getLogger(ReportingExporter.class);

    private static final SdkLog SDK_LOG = new SdkLog();

    private final SpanExporter exporter;
    private final URI url;
    private final AtomicBoolean failing = new AtomicBoolean();
    private volatile boolean muted;

    ReportingExporter(SpanExporter exporter, URI url) {
        this.exporter = exporter;
        this.url = url;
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
        return failure != null && failure.getCause() != null
                ? failure.getCause().toString()
                : SDK_LOG.refusal;
    }

    @Override
    public CompletableResultCode flush() {
        return exporter.flush();
    }

    @Override
    public CompletableResultCode shutdown() {
        return exporter.shutdown();
    }

    /** Takes the SDK's log off the console. That log is also the only public place where the SDK gives a refusal's HTTP status. */
    private static final class SdkLog extends Handler {
        private static final Pattern STATUS = Pattern.compile("status code (\\d+)");

        /** The JDK forgets the settings of a logger that nothing refers to. */
        private final java.util.logging.Logger logger = java.util.logging.Logger.getLogger("io.opentelemetry");

        private volatile String refusal = "an error status";

        SdkLog() {
            logger.setUseParentHandlers(false);
            logger.addHandler(this);
        }

        @Override
        public void publish(LogRecord line) {
            Matcher status = STATUS.matcher(String.valueOf(line.getMessage()));
            if (status.find()) {
                refusal = "status " + status.group(1);
            }
        }

        @Override
        public void flush() {}

        @Override
        public void close() {}
    }
}
