package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.ext.web.RoutingContext;
import org.jspecify.annotations.Nullable;
import shoal.verticles.bus.Local;

/** Marks a request that this machine has sent to itself, for a client who may be gone. */
public interface OnBehalf {
    static @Nullable OnBehalf of(RoutingContext request) {
        return request.get(OnBehalf.class.getName());
    }

    default void mark(RoutingContext request) {
        request.put(OnBehalf.class.getName(), this);
    }

    /** As {@link Pictures#user}. */
    String user();

    /** Whether another machine has begun the answer. */
    boolean isTakenOver();

    /** How far the answer has come, perhaps at another machine; null before its first token. */
    Local.@Nullable Resumed resumed();

    /** Gets the job's news, each token once. */
    void hear(Local news);

    /** Completes when the machines with a copy of the answer have its end, or are given up. */
    Future<?> copied();
}
