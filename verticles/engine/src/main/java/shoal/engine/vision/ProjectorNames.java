package shoal.engine.vision;

import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.function.ToIntFunction;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Decides by file names which projectors may belong to a model. The header cannot tell alone, because fine-tunes of one
 * model have projectors of the same shape.
 */
public final class ProjectorNames {
    /** What a user writes to run a model without its projector. */
    public static final String NONE = "none";

    private static final List<String> PREFERRED = List.of("f16", "fp16", "bf16", "q8", "f32", "fp32");
    private static final Pattern NOISE =
            Pattern.compile("(?<![a-z0-9])(mmproj|model|gguf|b?fp?(16|32)|i?q\\d(_[01kslm])*)(?![a-z0-9])");

    private ProjectorNames() {}

    public static boolean isProjector(String name) {
        return name.matches("(?i)(?!\\.).*mmproj.*\\.gguf");
    }

    /**
     * The projectors whose names say nothing that the model's does not: the most specific one first, then by precision.
     *
     * @param alone whether no other model lies there, so that any other projector may follow
     */
    public static List<String> candidates(String model, Collection<String> names, boolean alone) {
        Set<String> known = subject(model);
        ToIntFunction<String> agreement =
                name -> known.containsAll(subject(name)) ? subject(name).size() : -1;
        return names.stream()
                .filter(name -> isProjector(name) && (alone || agreement.applyAsInt(name) >= 0))
                .distinct()
                .sorted(Comparator.comparingInt(agreement)
                        .reversed()
                        .thenComparingInt(ProjectorNames::precision)
                        .thenComparing(Comparator.naturalOrder()))
                .toList();
    }

    /** A name by which {@link #candidates} finds a model's projector among those of other models. */
    public static String forModel(String model) {
        return "mmproj-" + model.replaceFirst("(?i)(-\\d{5}-of-\\d{5})?\\.gguf$", "") + ".gguf";
    }

    private static Set<String> subject(String name) {
        return words(NOISE.matcher(name.toLowerCase(Locale.ROOT)).replaceAll(""));
    }

    private static int precision(String name) {
        return words(name.toLowerCase(Locale.ROOT)).stream()
                .filter(PREFERRED::contains)
                .mapToInt(PREFERRED::indexOf)
                .min()
                .orElse(PREFERRED.size());
    }

    private static Set<String> words(String name) {
        return Stream.of(name.split("[-_. ]+", -1))
                .filter(word -> !word.isEmpty())
                .collect(Collectors.toSet());
    }
}
