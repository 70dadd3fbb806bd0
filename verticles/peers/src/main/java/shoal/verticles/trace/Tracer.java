package shoal.verticles.trace;

import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Role;
import shoal.codec.wire.TraceContext;
import shoal.verticles.config.Profile;

/** Begins the spans of one role. Any thread may use it, and no call but {@link #close} blocks. */
public interface Tracer extends AutoCloseable {
    Tracer OFF = (_, _, _, _) -> Span.NONE;

    /** OpenTelemetry's span kinds. */
    enum Kind {
        SERVER,
        INTERNAL
    }

    /**
     * Returns {@link #OFF} unless the profile or the environment names a collector.
     *
     * @throws shoal.verticles.config.ProfileException if {@code trace.endpoint} is no HTTP address
     */
    static Tracer open(Profile profile, Role role, NodeId node, String software, Map<String, String> variables) {
        TraceExport export = TraceExport.of(profile, role, node, software, variables);
        return export == null ? OFF : OtlpTracer.open(export);
    }

    /**
     * @param parent null to begin a new trace, which {@code trace.percent} samples
     * @param startNanos by {@link System#nanoTime}; it may lie in the past
     */
    Span begin(String name, Kind kind, @Nullable TraceContext parent, long startNanos);

    default boolean isOn() {
        return this != OFF;
    }

    /** Sends the spans that are still queued, and waits a few seconds at most. */
    @Override
    default void close() {}
}
