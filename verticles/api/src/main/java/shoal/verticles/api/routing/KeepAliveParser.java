package shoal.verticles.api.routing;

import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import shoal.core.lifecycle.Demand;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestFields;
import tools.jackson.databind.JsonNode;

/** Reads Ollama's {@code keep_alive}: seconds, or a duration as Go writes it. A negative one means for ever. */
public final class KeepAliveParser {
    private static final int MAX_CHARACTERS = 64;
    private static final Pattern PART = Pattern.compile("\\G(\\d+\\.?\\d*|\\.\\d+)(ns|us|µs|ms|s|m|h|$)");
    private static final Map<String, Double> UNIT_MILLIS =
            Map.of("ns", 1e-6, "us", 1e-3, "µs", 1e-3, "ms", 1.0, "s", 1e3, "", 1e3, "m", 6e4, "h", 3.6e6);

    private KeepAliveParser() {}

    /** As {@link Demand#keepMillis}. */
    public static long millis(JsonNode body) {
        JsonNode value = body.path("keep_alive");
        if (!RequestFields.isGiven(value)
                || value.isString() && value.asString().isBlank()) {
            return Demand.UNSAID;
        }
        double millis = value.isNumber()
                ? 1e3 * value.asDouble()
                : parse(value.asString("").strip());
        return millis < 0 ? Demand.FOREVER : (long) Math.min(Math.ceil(millis), (double) Demand.FOREVER);
    }

    private static double parse(String text) {
        String unsigned = text.replaceFirst("^[-+]", "");
        Matcher part = PART.matcher(unsigned);
        double sum = 0;
        while (text.length() <= MAX_CHARACTERS && part.find()) {
            sum += Double.parseDouble(part.group(1)) * Objects.requireNonNull(UNIT_MILLIS.get(part.group(2)));
            if (part.end() == unsigned.length()) {
                return text.startsWith("-") ? -sum : sum;
            }
        }
        throw ApiException.wrong(
                "keep_alive",
                "keep_alive is no duration; send seconds, a text such as \"10m\" or \"1h30m\", 0 to unload, or -1 for ever");
    }
}
