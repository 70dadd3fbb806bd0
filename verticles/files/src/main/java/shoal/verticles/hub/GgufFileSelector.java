package shoal.verticles.hub;

import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Chooses among the GGUF files of a folder by their names. A set of parts counts as one model, under its first part's name. */
final class GgufFileSelector {
    /** Prism ML's name for llama.cpp's Q2_0. Beside it, a file that is named Q2_0 is for their fork. */
    private static final String TERNARY = "Q2_G64";

    private static final List<String> UNQUANTISED = List.of("BF16", "F16", "F32");

    /** Without a tag the first of these that exists is taken. Unsloth's mix of a type comes right after that type. */
    private static final List<String> PREFERRED = Stream.concat(
                    Stream.of(
                                    "Q4_K_M",
                                    "Q4_K_S",
                                    "Q4_0",
                                    "Q4_K_XL",
                                    "Q4_K_L",
                                    "IQ4_XS",
                                    "IQ4_NL",
                                    "Q4_1",
                                    "MXFP4",
                                    "MXFP4_MOE",
                                    "NVFP4",
                                    "Q5_K_M",
                                    "Q5_K_S",
                                    "Q5_K_XL",
                                    "Q5_K_L",
                                    "Q5_0",
                                    "Q5_1",
                                    "Q6_K",
                                    "Q6_K_XL",
                                    "Q6_K_L",
                                    "Q8_0",
                                    "Q8_K_XL",
                                    TERNARY,
                                    "Q2_0_G64",
                                    "Q1_0")
                            .flatMap(type -> Stream.of(type, "UD-" + type)),
                    UNQUANTISED.stream())
            .toList();

    private static final Pattern QUANTISATION = Pattern.compile(
            "(?i)(?<![a-z0-9])((UD-)?[IPT]?Q\\d(_(\\d|K|NL|G(64|128)|X{0,2}[SML])){0,3}|BF16|FP?(16|32)|MXFP4(_MOE)?|NVFP4|FP?8(_E4M3)?)(?![a-z0-9])");
    /** Vision projectors and importance matrices are GGUF files too, but no models. */
    private static final Pattern NO_MODEL = Pattern.compile("(?i).*mmproj.*|imatrix.*|.*\\.imatrix\\.gguf|\\..*");

    private static final String DRAFT_KIND = "(mtp|eagle|dflash|dspark)\\d?";

    /** The heads that draft tokens for a model lie beside it, in the same types. Their file or folder begins with their kind. */
    private static final Pattern DRAFT = Pattern.compile("(?i)(.*/)?" + DRAFT_KIND + "([-_.][^/]*|/.*)");

    /** Elsewhere in a name the word may also mark a whole model that has such a head, so it counts only beside others. */
    private static final Pattern MAYBE_DRAFT = Pattern.compile("(?i).*[-_.]" + DRAFT_KIND + "[-_.].*");

    private static final Pattern PART = Pattern.compile("-\\d{5}(-of-\\d{5}\\.gguf)$");
    private static final int MAX_LISTED = 40;

    private final List<String> files;
    private final List<String> models;

    GgufFileSelector(Collection<String> paths) {
        Set<String> all = Set.copyOf(paths);
        files = paths.stream()
                .filter(path ->
                        isGguf(path) && !NO_MODEL.matcher(fileName(path)).matches())
                // Some publishers offer one model both whole and in parts.
                .map(path -> all.contains(joined(path)) ? joined(path) : firstPart(path))
                .distinct()
                .sorted()
                .toList();
        List<String> whole =
                files.stream().filter(DRAFT.asMatchPredicate().negate()).toList();
        List<String> plain = whole.stream()
                .filter(path -> !MAYBE_DRAFT.matcher(fileName(path)).matches())
                .toList();
        models = plain.isEmpty() ? whole : plain;
    }

    static boolean isGguf(String path) {
        return path.toLowerCase(Locale.ROOT).endsWith(".gguf");
    }

    static boolean isQuantisation(String name) {
        return QUANTISATION.matcher(name).matches();
    }

    boolean isEmpty() {
        return models.isEmpty();
    }

    /** The models that a tag can mean: one if it is clear. An empty tag asks for the default. */
    List<String> matching(String tag) {
        if (tag.isEmpty()) {
            // A default chooses among quantisations of one model, never among different models.
            boolean oneModel = models.stream()
                            .filter(path -> PREFERRED.contains(quantisation(path)))
                            .map(GgufFileSelector::stem)
                            .distinct()
                            .count()
                    == 1;
            return PREFERRED.stream()
                    .map(this::quantisedAs)
                    .filter(found -> oneModel && !found.isEmpty())
                    .findFirst()
                    // Between 16 bits and three or fewer, only the user can choose.
                    .filter(found -> !UNQUANTISED.contains(quantisation(found.getFirst()))
                            || models.stream()
                                    .map(GgufFileSelector::quantisation)
                                    .allMatch(type -> type.isEmpty() || UNQUANTISED.contains(type)))
                    .orElse(models);
        }
        String file = firstPart(tag);
        return Stream.of(
                        files.stream().filter(file::equals).toList(),
                        where(path -> normalised(tag).equals("Q2_0")
                                && quantisation(path).matches("Q2(_0)?_G64")),
                        quantisedAs(normalised(tag)),
                        quantisedAs("UD-" + normalised(tag)),
                        where(path -> fileName(path).equalsIgnoreCase(file)))
                .filter(found -> !found.isEmpty())
                .findFirst()
                .orElse(List.of());
    }

    /** The shortest tag of each model, for a message. */
    String tags() {
        return listed(
                models,
                path -> quantisation(path).isEmpty()
                                || quantisedAs(quantisation(path)).size() > 1
                        ? path
                        : quantisation(path));
    }

    static String listed(List<String> paths, UnaryOperator<String> shown) {
        return paths.stream().limit(MAX_LISTED).map(shown).collect(Collectors.joining(", "))
                + (paths.size() > MAX_LISTED ? " and " + (paths.size() - MAX_LISTED) + " more" : "");
    }

    static String normalised(String tag) {
        return tag.toUpperCase(Locale.ROOT).replaceFirst("^FP", "F");
    }

    private List<String> quantisedAs(String name) {
        return where(path -> quantisation(path).equals(name));
    }

    private List<String> where(Predicate<String> wanted) {
        return models.stream().filter(wanted).toList();
    }

    /** The last one in the path, so that a folder's name counts where the file's has none. */
    static String quantisation(String path) {
        return QUANTISATION
                .matcher(path)
                .results()
                .map(found -> normalised(found.group()))
                .reduce("", (_, last) -> last);
    }

    private static String stem(String path) {
        return QUANTISATION
                .matcher(fileName(path))
                .replaceAll("")
                .toLowerCase(Locale.ROOT)
                .replaceAll("\\d{5}-of-\\d{5}|imat(rix)?|[-_.]", "");
    }

    private static String joined(String path) {
        return PART.matcher(path).replaceFirst(".gguf");
    }

    static String firstPart(String path) {
        return PART.matcher(path).replaceFirst("-00001$1");
    }

    static String fileName(String path) {
        return path.substring(path.lastIndexOf('/') + 1);
    }
}
