package shoal.verticles.trace;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.TraceContext;

/** One timed operation of a trace. No attribute may hold a prompt or an answer. Times are those of {@link System#nanoTime}. */
public interface Span {
    /** The span of a process that exports no traces. */
    Span NONE = new Span() {};

    /** Returns null if this process exports no traces. A span that was not sampled has a context, which passes that decision on. */
    default @Nullable TraceContext context() {
        return null;
    }

    default boolean isRecording() {
        return false;
    }

    /** Begins an internal span below this one, now. */
    default Span child(String name) {
        return this;
    }

    default Span set(String key, String value) {
        return this;
    }

    default Span set(String key, List<String> values) {
        return this;
    }

    default Span set(String key, long value) {
        return this;
    }

    default Span set(String key, double value) {
        return this;
    }

    default Span set(String key, boolean value) {
        return this;
    }

    /** Marks the span as failed. It takes a code and no message, because a message may quote the request. */
    default Span fail(String errorType) {
        return this;
    }

    default void end(long nanos) {}

    default void end() {
        end(System.nanoTime());
    }
}
