package shoal.verticles.hub;

import java.net.URI;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LinkText;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;

/**
 * A model on the hub, as a user names it.
 *
 * @param repository {@code OWNER/REPO}
 * @param revision a branch, tag, commit or {@code refs/pr/N}
 * @param path a file or folder in the repository; empty for its root
 * @param tag the text after the colon: a quantisation or a file's name; may be empty
 */
record HubAddress(String repository, String revision, String path, String tag) {
    private static final String NAME = "\\w[\\w.-]{0,95}";
    private static final Pattern BARE =
            Pattern.compile(NAME + "/" + NAME + "(?<!\\.(?i:gguf|safetensors))(@[^:]+)?(:.*)?");
    private static final Pattern PARTS = Pattern.compile("(?<repository>" + NAME + "/" + NAME + ")"
            + "(?:(?:@|/(?:tree|blob|resolve|raw|commit)/)(?<revision>refs/(?:pr|convert)/[^/:]+|[^/:]+))?"
            + "(?:/(?<path>[^:]*))?(?::(?<tag>.*))?");
    /** Query and fragment, up to a tag that was typed after a copied address. */
    private static final Pattern QUERY = Pattern.compile("[?#].*?(?=(:[\\w.-]+)?$)");

    private static final Pattern FILE_IN_QUERY = Pattern.compile("[?&]show_file_info=([^&#]+)");

    HubAddress {
        // The cache joins owner and name with two hyphens, so the hub allows none within them.
        if (repository.contains("--") || repository.contains("..")) {
            throw new MalformedException(
                    "'" + repository + "' is no path here and no name of a repository. Check its spelling.");
        }
        HubFile.requireInside(revision);
        if (!path.isEmpty()) {
            HubFile.requireInside(path);
        }
    }

    /**
     * @return null if the text can only mean a local path
     * @throws MalformedException if it is an address, but not that of a model on the hub
     */
    static @Nullable HubAddress parse(String text, String endpoint) {
        String name = LinkText.clean(text);
        Matcher host = host(name, endpoint);
        if (host.lookingAt()) {
            return parseBehindHost(name, name.substring(host.end()));
        }
        if (name.matches("(?i)https?://.*")) {
            throw new MalformedException(
                    WebAddress.shown(name)
                            + " is not on the hub. Download a file with 'shoal fetch URL', or set HF_ENDPOINT if that server is a mirror.");
        }
        return BARE.matcher(name).matches() ? parseBehindHost(name, name) : null;
    }

    /** Whether the text is a web address of another server than the hub. */
    static boolean isElsewhere(String text, String endpoint) {
        String name = LinkText.clean(text);
        return name.matches("(?i)https?://.*") && !host(name, endpoint).lookingAt();
    }

    static boolean namesFileInQuery(String text) {
        return FILE_IN_QUERY.matcher(text).find();
    }

    private static Matcher host(String name, String endpoint) {
        return Pattern.compile("(?i)hf://(models/)?|(https?://)?((www\\.)?(hf|huggingface)\\.co|"
                        + Pattern.quote(endpoint.replaceFirst("^\\w+://", "")) + ")(/|$)")
                .matcher(name);
    }

    private static HubAddress parseBehindHost(String name, String rest) {
        Matcher parts = PARTS.matcher(QUERY.matcher(rest).replaceFirst(""));
        if (!parts.matches() || rest.matches("(datasets|spaces|collections)/.*")) {
            throw new MalformedException(WebAddress.shown(name)
                    + " does not name a model. Write hf.co/OWNER/REPO or hf.co/OWNER/REPO:Q4_K_M.");
        }
        Matcher shownFile = FILE_IN_QUERY.matcher(rest);
        String path = shownFile.find() ? shownFile.group(1) : Objects.requireNonNullElse(parts.group("path"), "");
        String tag = Objects.requireNonNullElse(parts.group("tag"), "");
        return new HubAddress(
                parts.group("repository").replaceFirst("\\.git$", ""),
                decode(Objects.requireNonNullElse(parts.group("revision"), "main")),
                decode(path).replaceFirst("/+$", ""),
                tag.equalsIgnoreCase("latest") ? "" : tag);
    }

    private static String decode(String text) {
        return URLDecoder.decode(
                text.replaceAll("%(?!\\p{XDigit}{2})", "%25").replace("+", "%2B"), StandardCharsets.UTF_8);
    }

    /** The repository's name without its owner. */
    String modelName() {
        return repository.substring(repository.indexOf('/') + 1);
    }

    /** The repository that has this folder in the cache, or null if it is no model's. */
    static @Nullable HubAddress ofFolder(String folder) {
        String[] parts = folder.split("--", -1);
        return parts.length == 3 && parts[0].equals("models")
                ? new HubAddress(parts[1] + "/" + parts[2], "main", "", "")
                : null;
    }

    /** The repository's folder in the cache. */
    String folderName() {
        return "models--" + repository.replace("/", "--");
    }

    URI url(String endpoint, String commit, String file) {
        return URI.create(endpoint + "/" + repository + "/resolve/" + commit + "/"
                + LinkText.encode(file).replace("%2F", "/"));
    }
}
