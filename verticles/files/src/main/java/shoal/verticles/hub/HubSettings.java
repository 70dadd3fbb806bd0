package shoal.verticles.hub;

import java.io.IOException;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;
import shoal.verticles.config.DefaultStore;
import shoal.verticles.config.Home;
import shoal.verticles.config.TextFile;
import shoal.verticles.web.Tokens;
import shoal.verticles.web.WebClient;

/** The environment variables of {@code huggingface_hub}, with its defaults and precedence. An empty value counts as unset. */
final class HubSettings {
    private static final Pattern VARIABLE = Pattern.compile("\\$(?:\\{(\\w+)}|(\\w+))");

    private final Map<String, String> environment;

    HubSettings(Map<String, String> environment) {
        this.environment = environment;
    }

    /** Without a slash at the end. */
    String endpoint() {
        String text = first("HF_ENDPOINT");
        return text.isEmpty() ? "https://huggingface.co" : text.replaceFirst("/+$", "");
    }

    ModelLibraries libraries() {
        return new ModelLibraries(environment);
    }

    Path hubCache() {
        return path(() -> home().resolve("hub"), "HF_HUB_CACHE", "HUGGINGFACE_HUB_CACHE");
    }

    /** The place that the hub's client sets aside for what other programs derive from downloads. */
    Path conversionCache() {
        return path(() -> home().resolve("assets"), "HF_ASSETS_CACHE", "HUGGINGFACE_ASSETS_CACHE")
                .resolve("shoal");
    }

    /** Where commands keep the models that they are given by a web address. */
    Path downloadsOfUp() {
        return DefaultStore.of(environment).root().resolve("web");
    }

    /** The variable that forbids requests, or null if they are allowed. */
    @Nullable String offlineVariable() {
        String variable = first("HF_HUB_OFFLINE").isEmpty() ? "TRANSFORMERS_OFFLINE" : "HF_HUB_OFFLINE";
        return isTrue(variable) ? variable : null;
    }

    /** Whether the hub is asked for a newer commit even though the cache has the model. */
    boolean refresh() {
        return isTrue("SHOAL_HUB_REFRESH");
    }

    Duration listTimeout() {
        return seconds("HF_HUB_ETAG_TIMEOUT", 10);
    }

    Duration downloadTimeout() {
        return seconds("HF_HUB_DOWNLOAD_TIMEOUT", 60);
    }

    /** Empty if there is none. */
    String token() throws IOException {
        if (isTrue("HF_HUB_DISABLE_IMPLICIT_TOKEN")) {
            return "";
        }
        String token = first("HF_TOKEN", "HUGGING_FACE_HUB_TOKEN");
        String source = "HF_TOKEN";
        boolean hasPlace = Home.of(environment).directory() != null
                || !first("HF_TOKEN_PATH", "HF_HOME", "XDG_CACHE_HOME").isEmpty();
        Path file = hasPlace ? path(() -> home().resolve("token"), "HF_TOKEN_PATH") : null;
        if (token.isEmpty() && file != null && Files.isRegularFile(file)) {
            token = TextFile.read(file).strip();
            source = file.toString();
        }
        return Tokens.parse(token, source);
    }

    WebClient newClient() throws IOException {
        try {
            URI origin = new URI(endpoint());
            if (WebClient.isHttp(origin)) {
                return new WebClient(environment, Tokens.NONE.with(origin, token()));
            }
        } catch (URISyntaxException malformed) {
            // The message below covers this case too.
        }
        throw new MalformedException("HF_ENDPOINT is '" + WebAddress.shown(endpoint())
                + "'. Set it to an address that begins with https://, or unset it.");
    }

    private Path home() {
        return path(() -> userCache().resolve("huggingface"), "HF_HOME");
    }

    private Path userCache() {
        return path(
                () -> Home.of(environment)
                        .require("set HF_HOME to a folder for models")
                        .resolve(".cache"),
                "XDG_CACHE_HOME");
    }

    private Path path(Supplier<Path> fallback, String... variables) {
        String text = Home.of(environment).expand(first(variables));
        String expanded = VARIABLE.matcher(text)
                .replaceAll(found -> Matcher.quoteReplacement(
                        environment.getOrDefault(found.group(found.group(1) == null ? 2 : 1), found.group())));
        return text.isEmpty() ? fallback.get() : Path.of(expanded).toAbsolutePath();
    }

    private Duration seconds(String variable, int fallback) {
        String text = first(variable);
        if (!text.matches("\\d{0,15}")) {
            throw new MalformedException(variable + " is '" + text + "'. Set it to a whole number of seconds.");
        }
        return Duration.ofSeconds(text.matches("0*") ? fallback : Long.parseLong(text));
    }

    private boolean isTrue(String variable) {
        return first(variable).matches("(?i)1|on|yes|true");
    }

    private String first(String... variables) {
        return Stream.of(variables)
                .map(variable -> environment.getOrDefault(variable, "").strip())
                .filter(value -> !value.isEmpty())
                .findFirst()
                .orElse("");
    }
}
