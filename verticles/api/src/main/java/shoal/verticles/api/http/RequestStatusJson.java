package shoal.verticles.api.http;

import java.util.Locale;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.core.lifecycle.RequestStatus;
import shoal.verticles.order.ModelLoad;
import shoal.verticles.order.OrderCodec;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A {@link RequestStatus} for programs and the page: in the list of loads, in errors, and in a stream's comments. */
public final class RequestStatusJson {
    private RequestStatusJson() {}

    public static JsonNode write(RequestStatus state) {
        return OrderCodec.json(cause(state));
    }

    public static ModelLoad.Cause cause(RequestStatus state) {
        String kind = state.kind().name().toLowerCase(Locale.ROOT);
        return new ModelLoad.Cause(
                kind,
                state.sentence(),
                state.model(),
                state.count(),
                state.detail(),
                state.alternative(),
                state.names());
    }

    /**
     * The comment of a server-sent stream: the value, then its sentence. Clients that show the comments know only those that begin with a
     * space.
     */
    public static String comment(RequestStatus state) {
        return ":" + write(state) + "\n: " + state.sentence().replaceAll("\\R", " ") + "\n";
    }

    /** Reads a line of another machine's {@link #comment}; null for any other line. */
    public static @Nullable RequestStatus read(String line) {
        if (!line.startsWith(":{")) {
            return null;
        }
        ModelLoad.Cause cause =
                OrderCodec.read(ModelLoad.Cause.class, JsonMapper.shared().readTree(line.substring(1)));
        return Stream.of(RequestStatus.Kind.values())
                .filter(kind -> kind.name().equalsIgnoreCase(cause.kind()))
                .findFirst()
                .map(kind -> new RequestStatus(
                        kind, cause.model(), cause.names(), cause.count(), cause.detail(), cause.alternative()))
                .orElse(null);
    }
}
