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
import shoal.verticles.config.Variable;
import shoal.verticles.web.BearerTokens;
import shoal.verticles.web.HttpDownloadClient;

/**
 * The hub's settings, from the environment variables of {@code huggingface_hub}, with its defaults and precedence. An empty value
 * counts as unset.
 */
final class HubSettings {
    private static final Pattern VARIABLE = Pattern.compile("\\$(?:\\{(\\w+)}|(\\w+))");

    private final Map<String, String> variables;

    HubSettings(Map<String, String> variables) {
        this.variables = variables;
    }

    /** Without a slash at the end. */
    String endpoint() {
        String text = first(Variable.HF_ENDPOINT);
        return text.isEmpty() ? "https://huggingface.co" : text.replaceFirst("/+$", "");
    }

    ExternalModelScanner libraries() {
        return new ExternalModelScanner(variables);
    }

    Path hubCache() {
        return path(() -> home().resolve("hub"), Variable.HF_HUB_CACHE, Variable.HUGGINGFACE_HUB_CACHE);
    }

    /** The place that the hub's client sets aside for what other programs derive from downloads. */
    Path conversionCache() {
        return path(() -> home().resolve("assets"), Variable.HF_ASSETS_CACHE, Variable.HUGGINGFACE_ASSETS_CACHE)
                .resolve("shoal");
    }

    /** Where commands keep the models that they are given by a web address. */
    Path downloadsOfUp() {
        return DefaultStore.of(variables).root().resolve("web");
    }

    /** The variable that forbids requests, or null if they are allowed. */
    @Nullable String offlineVariable() {
        Variable variable =
                first(Variable.HF_HUB_OFFLINE).isEmpty() ? Variable.TRANSFORMERS_OFFLINE : Variable.HF_HUB_OFFLINE;
        return isTrue(variable) ? variable.name() : null;
    }

    /** Whether the hub is asked for a newer commit even though the cache has the model. */
    boolean refresh() {
        return isTrue(Variable.SHOAL_HUB_REFRESH);
    }

    Duration listTimeout() {
        return seconds(Variable.HF_HUB_ETAG_TIMEOUT, 10);
    }

    Duration downloadTimeout() {
        return seconds(Variable.HF_HUB_DOWNLOAD_TIMEOUT, 60);
    }

    /** Empty if there is none. */
    String token() throws IOException {
        if (isTrue(Variable.HF_HUB_DISABLE_IMPLICIT_TOKEN)) {
            return "";
        }
        String token = first(Variable.HF_TOKEN, Variable.HUGGING_FACE_HUB_TOKEN);
        String source = Variable.HF_TOKEN.name();
        boolean hasPlace = Home.of(variables).directory() != null
                || !first(Variable.HF_TOKEN_PATH, Variable.HF_HOME, Variable.XDG_CACHE_HOME)
                        .isEmpty();
        Path file = hasPlace ? path(() -> home().resolve("token"), Variable.HF_TOKEN_PATH) : null;
        if (token.isEmpty() && file != null && Files.isRegularFile(file)) {
            token = TextFile.read(file).strip();
            source = file.toString();
        }
        return BearerTokens.parse(token, source);
    }

    HttpDownloadClient newClient() throws IOException {
        try {
            URI origin = new URI(endpoint());
            if (HttpDownloadClient.isHttp(origin)) {
                return new HttpDownloadClient(variables, BearerTokens.NONE.with(origin, token()));
            }
        } catch (URISyntaxException malformed) {
            // The message below covers this case too.
        }
        throw new MalformedException("HF_ENDPOINT is '" + WebAddress.shown(endpoint())
                + "'. Set it to an address that begins with https://, or unset it.");
    }

    private Path home() {
        return path(() -> userCache().resolve("huggingface"), Variable.HF_HOME);
    }

    private Path userCache() {
        return path(
                () -> Home.of(variables)
                        .require("set HF_HOME to a folder for models")
                        .resolve(".cache"),
                Variable.XDG_CACHE_HOME);
    }

    private Path path(Supplier<Path> fallback, Variable... names) {
        String text = Home.of(variables).expand(first(names));
        String expanded = VARIABLE.matcher(text)
                .replaceAll(found -> Matcher.quoteReplacement(
                        variables.getOrDefault(found.group(found.group(1) == null ? 2 : 1), found.group())));
        return text.isEmpty() ? fallback.get() : Path.of(expanded).toAbsolutePath();
    }

    private Duration seconds(Variable variable, int fallback) {
        String text = first(variable);
        if (!text.matches("\\d{0,15}")) {
            throw new MalformedException(variable + " is '" + text + "'. Set it to a whole number of seconds.");
        }
        return Duration.ofSeconds(text.matches("0*") ? fallback : Long.parseLong(text));
    }

    private boolean isTrue(Variable variable) {
        return first(variable).matches("(?i)1|on|yes|true");
    }

    private String first(Variable... names) {
        return Stream.of(names)
                .map(variable -> variable.in(variables).strip())
                .filter(value -> !value.isEmpty())
                .findFirst()
                .orElse("");
    }

    /** A path as the user typed it. */
    Path path(String typed) {
        return Home.path(variables, typed);
    }
}
