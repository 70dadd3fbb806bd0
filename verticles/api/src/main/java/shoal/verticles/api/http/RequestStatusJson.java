package shoal.verticles.api.http;

import java.util.Locale;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.internal.residency.RequestStatus;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** A {@link RequestStatus} for programs and the page: in the list of loads, in errors, and in a stream's comments. */
public final class RequestStatusJson {
    private RequestStatusJson() {}

    public static ObjectNode write(RequestStatus state) {
        ObjectNode json = JsonResponses.object()
                .put("kind", state.kind().name().toLowerCase(Locale.ROOT))
                .put("text", state.sentence())
                .put("model", state.model())
                .put("count", state.count())
                .put("detail", state.detail())
                .put("alternative", state.alternative());
        state.names().forEach(json.putArray("names")::add);
        return json;
    }

    /**
     * The comment of a server-sent stream: the value, then its sentence. Clients that show the comments know only those that begin with a
     * space.
     */
    public static String comment(RequestStatus state) {
        return ":" + write(state) + "\n: " + state.sentence().replaceAll("\\R", " ") + "\n";
    }

    /** Reads a line of another machine's {@link #comment}; null for any other line, and for a kind that this version lacks. */
    public static @Nullable RequestStatus read(String line) {
        if (!line.startsWith(":{")) {
            return null;
        }
        JsonNode json = JsonMapper.shared().readTree(line.substring(1));
        return Stream.of(RequestStatus.Kind.values())
                .filter(kind -> kind.name().equalsIgnoreCase(json.path("kind").asString("")))
                .findFirst()
                .map(kind -> new RequestStatus(
                        kind,
                        json.path("model").asString(""),
                        json.path("names")
                                .valueStream()
                                .map(name -> name.asString(""))
                                .toList(),
                        json.path("count").asInt(-1),
                        json.path("detail").asString(""),
                        json.path("alternative").asString("")))
                .orElse(null);
    }
}
