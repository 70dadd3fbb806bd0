package shoal.codec.base;

import java.nio.charset.StandardCharsets;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A model's name as somebody has typed it. Commands, routes and the list of models all ask here which model it means:
 *
 * <ul>
 *   <li>{@link #among}: one of the model's own names. Whatever adds or removes a model takes no other.
 *   <li>{@link #amongFiles}: also such a name without its {@code .gguf}.
 *   <li>{@link #candidates}: also what clients of other servers send, such as {@code small-1b} for {@code Small-1B.Q4_K_M.gguf}.
 * </ul>
 */
public record ModelName(String typed) {
    private static final Pattern TORRENT_HASH = Pattern.compile("(?i)[?&](xt=urn:[\\w:]+)");

    /** It begins with a scheme or a host. In any other name, {@code ?} and {@code #} are letters. */
    private static final Pattern ADDRESS =
            Pattern.compile("(?i)\\w+://|([^/@]*@)?(localhost|[\\w-]+\\.[\\w.-]+)(:\\d+)?/");

    private static final Pattern HUB_OWNER =
            Pattern.compile("(?i)(?:\\w+://)?(?:www\\.)?(?:hf|huggingface)\\.co/([^/]+)/");
    /** The parameters that sign an address for a while: those of S3 and its likes, Google's storage, Azure and CloudFront. */
    private static final Pattern SIGNING = Pattern.compile(
            "(?i)x-(amz|goog|oss)-.*|response-content-.*|signature|expires|policy|key-pair-id|(aws|oss)accesskeyid|googleaccessid"
                    + "|sig|s[eprstv]|s(ip|pr|rt)|sk(oid|tid|[estv])|rsc[cdelt]");

    private static final Pattern SIGNED = Pattern.compile("(?i)(^|&)((x-\\w+-)?signature|sig)=");

    /** These say how a file is sent, and not which. */
    private static final Pattern MANNER = Pattern.compile("(?i)(download|dl|raw)(=(true|1))?");

    private static final Pattern TYPE = Pattern.compile("[-._](i?q\\d\\w*|b?f16|f32|(?:mx|nv)fp4)");

    /** A model, as far as its names go. */
    public interface Named {
        /** What it is listed under. */
        String name();

        /** Its file's name, and what else it was given as. */
        List<String> otherNames();
    }

    /** What other people may see of it. */
    public String shown() {
        return withoutSecrets(typed);
    }

    /**
     * The name that tells this address from others with another query: {@link #shown}, a tilde, and a hash that gives no secret away. A model
     * that was pulled from a web address has it among its names.
     */
    public String qualified() {
        return shown() + "~"
                + Hash256.sha256(query().getBytes(StandardCharsets.UTF_8)).toShortHex();
    }

    /** Whether it is an address whose query may choose the file. */
    public boolean hasQuery() {
        return !query().isEmpty();
    }

    /** The parameters that may choose the file, in one order. */
    private String query() {
        String address = LinkText.clean(typed).replaceFirst("(?s)#.*", "");
        if (!ADDRESS.matcher(address).lookingAt() || !address.contains("?")) {
            return "";
        }
        String query = address.substring(address.indexOf('?') + 1);
        boolean isSigned = SIGNED.matcher(query).find();
        return Stream.of(query.split("&"))
                .filter(each -> !MANNER.matcher(each).matches()
                        && !(isSigned
                                && SIGNING.matcher(each.replaceFirst("(?s)=.*", ""))
                                        .matches()))
                .sorted()
                .collect(Collectors.joining("&"));
    }

    /** Whether the model was pulled from this address with another query. */
    private boolean excludes(Named model) {
        String start = plain(shown()) + "~";
        return hasQuery()
                && model.otherNames().stream().anyMatch(name -> plain(name).startsWith(start))
                && model.otherNames().stream().noneMatch(name -> areSame(name, qualified()));
    }

    /** The model that has this name. A listed name wins over another model's other name. */
    public <T extends Named> Optional<T> among(Collection<T> models) {
        String shown = shown();
        String whole = hasQuery() ? qualified() : shown;
        return Stream.<Predicate<String>>of(
                        typed::equals,
                        name -> areSame(name, typed),
                        name -> areSame(name, whole),
                        name -> areSame(name, shown))
                .flatMap(isIt -> Stream.concat(
                        models.stream().filter(model -> isIt.test(model.name())),
                        models.stream()
                                .filter(model -> model.otherNames().stream().anyMatch(isIt))))
                .filter(model -> whole.equals(shown) || !excludes(model))
                .findFirst();
    }

    /** As {@link #among}, or else the model whose name is this one and {@code .gguf}. */
    public <T extends Named> Optional<T> amongFiles(Collection<T> models) {
        return among(models)
                .or(() -> hasQuery() ? Optional.empty() : new ModelName(plain(typed) + ".gguf").among(models));
    }

    /** As {@link #amongFiles}, or else all models that it may be short for. It may leave out folders and the type, and contradict neither. */
    public <T extends Named> List<T> candidates(Collection<T> models) {
        String stem = stem(withoutFolders(shown()));
        List<T> named = amongFiles(models).stream().toList();
        if (!named.isEmpty() || stem.isEmpty()) {
            return named;
        }
        List<T> whole = withStem(models, stem::equals);
        return !whole.isEmpty()
                ? whole
                : withStem(
                        models,
                        own -> own.startsWith(stem)
                                && TYPE.matcher(own.substring(stem.length())).matches());
    }

    private <T extends Named> List<T> withStem(Collection<T> models, Predicate<String> isIt) {
        return models.stream()
                .filter(model -> !hasOtherPublisher(model.name()) && !excludes(model))
                .filter(model -> Stream.concat(Stream.of(model.name()), model.otherNames().stream())
                        .map(ModelName::stem)
                        .anyMatch(isIt))
                .toList();
    }

    private boolean hasOtherPublisher(String name) {
        Matcher own = HUB_OWNER.matcher(shown());
        Matcher other = HUB_OWNER.matcher(name);
        return own.lookingAt() && other.lookingAt() && !own.group(1).equalsIgnoreCase(other.group(1));
    }

    private static String stem(String name) {
        return plain(name.substring(name.lastIndexOf('/') + 1))
                .replaceAll("[.-]gguf", "")
                .replace(':', '-');
    }

    @Override
    public String toString() {
        return shown();
    }

    /** An address without login and query, and a magnet link without its trackers and sources. */
    public static String withoutSecrets(String typed) {
        String name = LinkText.clean(typed);
        if (name.regionMatches(true, 0, "magnet:", 0, 7)) {
            Matcher hash = TORRENT_HASH.matcher(name);
            return "magnet:?" + (hash.find() ? hash.group(1) : "");
        }
        if (!ADDRESS.matcher(name).lookingAt()) {
            return name;
        }
        // A type may follow the query of an address that was copied from the hub.
        return name.replaceFirst("^(\\w+://)[^/?#]*@", "$1")
                .replaceFirst("(?s)[?#].*?(:(?i:i?q\\d\\w*|b?f16|f32))?$", "$1");
    }

    /** A path without the folders above its end. */
    public static String withoutFolders(String path) {
        String name = path.strip();
        int end = name.length();
        while (end > 0 && isSeparator(name.charAt(end - 1))) {
            end--;
        }
        int start = end;
        while (start > 0 && !isSeparator(name.charAt(start - 1))) {
            start--;
        }
        return name.substring(start, end);
    }

    private static boolean isSeparator(char character) {
        return character == '/' || character == '\\';
    }

    /** Whether two names are the same to Ollama, which ignores letter case and {@code :latest}. */
    public static boolean areSame(String one, String other) {
        return plain(one).equals(plain(other));
    }

    /** As Ollama lists it: some of its clients find no model without a tag. */
    public static String tagged(String name) {
        return name.contains(":") ? name : name + ":latest";
    }

    /** The same text for names that {@link #areSame}. */
    public static String plain(String name) {
        String lower = name.toLowerCase(Locale.ROOT);
        return lower.endsWith(":latest") ? lower.substring(0, lower.length() - ":latest".length()) : lower;
    }
}
