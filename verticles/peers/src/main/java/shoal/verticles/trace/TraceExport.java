package shoal.verticles.trace;

import java.net.URI;
import java.net.URISyntaxException;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Role;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;

/**
 * Says where spans go and how they are labelled, by the profile and by OpenTelemetry's standard environment variables.
 *
 * @param url takes OTLP over HTTP
 * @param percent of new traces that are sampled
 */
record TraceExport(URI url, Map<String, String> headers, Map<String, String> resource, int percent) {
    private static final Logger LOG = LoggerFactory.getLogger(TraceExport.class);
    private static final String OTLP = "OTEL_EXPORTER_OTLP_";
    private static final String PATH = "/v1/traces";

    /** Returns null if tracing is off. */
    static @Nullable TraceExport of(
            Profile profile, Role role, NodeId node, String software, Map<String, String> variables) {
        URI url = url(profile.trace().endpoint(), variables);
        if (url == null) {
            return null;
        }
        var resource = new LinkedHashMap<String, String>();
        resource.put("service.name", "shoal-" + role.text());
        resource.put("service.namespace", profile.cluster().name());
        resource.put("service.instance.id", node.toHex());
        resource.put("service.version", software.replaceFirst("^shoal ", ""));
        resource.putAll(pairs(variables, "OTEL_RESOURCE_ATTRIBUTES"));
        String service = variable(variables, "OTEL_SERVICE_NAME");
        if (!service.isEmpty()) {
            resource.put("service.name", service);
        }
        Map<String, String> headers = pairs(variables, specific(variables, "HEADERS"));
        return new TraceExport(url, headers, resource, profile.trace().percent());
    }

    /** The variables may be meant for another program on the machine, so a wrong one only gives a warning. */
    private static @Nullable URI url(@Nullable String configured, Map<String, String> variables) {
        if (variable(variables, "OTEL_SDK_DISABLED").equalsIgnoreCase("true")
                || variable(variables, "OTEL_TRACES_EXPORTER").equalsIgnoreCase("none")) {
            return null;
        }
        if (configured != null) {
            URI url = parse(configured.endsWith(PATH) ? configured : withPath(configured));
            if (url == null) {
                throw new ProfileException("trace.endpoint is no HTTP address without a login. Name the collector's"
                        + " OTLP/HTTP port, as in http://localhost:4318, and put a login into " + OTLP + "HEADERS.");
            }
            return url;
        }
        String name = specific(variables, "ENDPOINT");
        String named = variable(variables, name);
        if (named.isEmpty()) {
            return null;
        }
        URI url = parse(name.equals(OTLP + "ENDPOINT") ? withPath(named) : named);
        if (url == null || variable(variables, specific(variables, "PROTOCOL")).equals("grpc")) {
            LOG.warn(
                    "tracing is off: {} names no collector for OTLP over HTTP. Set trace.endpoint to one, as in http://localhost:4318.",
                    name);
            return null;
        }
        return url;
    }

    private static String withPath(String base) {
        return base.replaceFirst("/+$", "") + PATH;
    }

    private static @Nullable URI parse(String text) {
        try {
            var url = new URI(text);
            boolean isHttp = "http".equals(url.getScheme()) || "https".equals(url.getScheme());
            return isHttp && url.getHost() != null && url.getUserInfo() == null ? url : null;
        } catch (URISyntaxException invalid) {
            return null;
        }
    }

    /** The variable for traces wins over the one for all signals. */
    private static String specific(Map<String, String> variables, String setting) {
        String forTraces = OTLP + "TRACES_" + setting;
        return variable(variables, forTraces).isEmpty() ? OTLP + setting : forTraces;
    }

    private static String variable(Map<String, String> variables, String name) {
        return variables.getOrDefault(name, "").strip();
    }

    /** Reads {@code key=value,key=value} with percent-encoded values. A warning never shows a value, since headers hold secrets. */
    private static Map<String, String> pairs(Map<String, String> variables, String name) {
        var pairs = new LinkedHashMap<String, String>();
        for (String entry : variable(variables, name).split(",")) {
            String[] parts = entry.split("=", 2);
            if (parts.length == 2 && !parts[0].isBlank() && !parts[1].matches("(?s).*%(?!\\p{XDigit}{2}).*")) {
                // A plus stands for itself here, as in base64.
                String value = URLDecoder.decode(parts[1].strip().replace("+", "%2B"), StandardCharsets.UTF_8);
                pairs.put(parts[0].strip(), value);
            } else if (!entry.isBlank()) {
                LOG.warn("an entry of {} is ignored. Write each as key=value, with %25 for a percent sign.", name);
            }
        }
        return pairs;
    }
}
