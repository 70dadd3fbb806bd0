package shoal.codec.base;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.function.Function;
import java.util.regex.Pattern;

/**
 * Everything beside the weights and the tokens that decides the bits of a stage, or of a pipeline. Equal values compute equal bits, unless
 * they depend on the batch.
 *
 * <p>It travels as one {@link #text}. Prefixes and receipts store that text, so its marks and their order are a file format.
 *
 * @param order the name of the CPUs' reduction order, or of a {@link #isCut cut}; empty on a device, which has an order of its own
 * @param device the name of a device's kernels, which has a colon; empty on a CPU
 * @param dependsOnBatch whether the same request may give other bits the next time
 * @param cache the type of the KV cache, as {@code compute.cache} names it
 */
public record Arithmetic(
        String order, String device, boolean dependsOnBatch, String cache, Corrected corrected, Rope rope) {
    public static final String BY_BATCH = "by batch: ";

    /** The order of kept pages that no machine would repeat to the bit. */
    public static final String ANY = "any";

    /** A text without a mark for its cache means this type. */
    public static final String F16 = "f16";

    public static final String INT8 = "int8";

    /** The cache of a pipeline whose stages differ in their type, or in the RoPE that has turned their keys. */
    private static final String MIXED = "mixed";

    /** The types whose mark stands before that of {@link Corrected}. That of int8 stands last. */
    private static final List<String> INNER_CACHES = List.of("q8_0", "f32", F16, MIXED);

    private static final Pattern DEVICE_SHARE = Pattern.compile(", (whole|split \\p{XDigit}+)$");

    private static final String CUT = "cut ";

    /**
     * The factors that the context's length has selected for a model with LongRoPE. Both have a mark, because a file of Shoal 0.6 has none
     * and may have been computed with either.
     */
    public enum Rope {
        /** The model has one set of factors, or a stored file does not say which it took. */
        UNNAMED(""),
        SHORT(", short RoPE"),
        LONG(", long RoPE");

        private final String mark;

        Rope(String mark) {
            this.mark = mark;
        }

        /** @param shortContext the longest context that has the short factors; 0 for a model without LongRoPE */
        public static Rope of(int context, int shortContext) {
            return shortContext == 0 ? UNNAMED : context <= shortContext ? SHORT : LONG;
        }
    }

    /**
     * Whether the model is computed as its publisher does, where llama.cpp computes it otherwise. Stored files may be
     * of either kind.
     */
    public enum Corrected {
        NO(""),
        YES(", corrected");

        private final String mark;

        Corrected(String mark) {
            this.mark = mark;
        }

        public static Corrected of(boolean isCorrected) {
            return isCorrected ? YES : NO;
        }
    }

    /** Reads any text. What it does not know stays a part of the name, so that different texts stay different. */
    public static Arithmetic parse(String text) {
        boolean dependsOnBatch = text.startsWith(BY_BATCH);
        var rest = new StringBuilder(text.substring(dependsOnBatch ? BY_BATCH.length() : 0));
        String cache = cutOff(rest, markOf(INT8)) ? INT8 : F16;
        Corrected corrected = Corrected.of(cutOff(rest, Corrected.YES.mark));
        for (String type : cache.equals(INT8) ? List.<String>of() : INNER_CACHES) {
            if (cutOff(rest, markOf(type))) {
                cache = type;
                break;
            }
        }
        Rope rope =
                cutOff(rest, Rope.SHORT.mark) ? Rope.SHORT : cutOff(rest, Rope.LONG.mark) ? Rope.LONG : Rope.UNNAMED;
        String name = rest.toString();
        boolean isDevice = name.contains(":");
        return new Arithmetic(isDevice ? "" : name, isDevice ? name : "", dependsOnBatch, cache, corrected, rope);
    }

    /** Of a file or a claim, which names its cache in a field of its own. */
    public static Arithmetic parse(String order, String cache) {
        return parse(order).withCache(cache);
    }

    private static boolean cutOff(StringBuilder text, String mark) {
        boolean hasMark = text.toString().endsWith(mark);
        text.setLength(text.length() - (hasMark ? mark.length() : 0));
        return hasMark;
    }

    private static String markOf(String cache) {
        return ", " + cache + " cache";
    }

    /**
     * Of a pipeline. Where its stages are alike and round nothing between them, it does not depend on the cut.
     *
     * @param rounded the layers after which activations are rounded
     */
    public static Arithmetic ofPipeline(List<Arithmetic> stages, List<LayerRange> cut, List<Integer> rounded) {
        Arithmetic first = stages.getFirst();
        if (agree(stages, stage -> stage) && rounded.isEmpty()) {
            return first;
        }
        boolean pagesAgree = agree(stages, Arithmetic::cache) && agree(stages, Arithmetic::rope);
        // Kept prefixes carry this hash on the disks, so its input must stay as it is.
        List<String> names = stages.stream()
                .map(pagesAgree ? Arithmetic::textInLookups : Arithmetic::text)
                .toList();
        return new Arithmetic(
                CUT + Hash256.sha256((names + " " + cut + rounded).getBytes(StandardCharsets.UTF_8)),
                "",
                stages.stream().anyMatch(Arithmetic::dependsOnBatch),
                pagesAgree ? first.cache : MIXED,
                first.corrected,
                pagesAgree ? first.rope : Rope.UNNAMED);
    }

    private static boolean agree(List<Arithmetic> stages, Function<Arithmetic, Object> part) {
        return stages.stream().map(part).distinct().count() == 1;
    }

    /** Whether it is of unlike stages, or of rounded activations. No single process computes so. */
    public boolean isCut() {
        return order.startsWith(CUT);
    }

    /** Whether all stages' pages are of one kind, as those of a file must be. */
    public boolean hasOneKindOfPages() {
        return !cache.equals(MIXED);
    }

    public Arithmetic withCache(String type) {
        return new Arithmetic(order, device, dependsOnBatch, type, corrected, rope);
    }

    public Arithmetic withCorrected(Corrected now) {
        return new Arithmetic(order, device, dependsOnBatch, cache, now, rope);
    }

    public Arithmetic withRope(Rope factors) {
        return new Arithmetic(order, device, dependsOnBatch, cache, corrected, factors);
    }

    /**
     * Two machines with the same device may give it different shares of a stage. The whole has a mark too, because a file of Shoal 0.6 has
     * none and may have been computed with any share.
     *
     * @param split describes what the CPU has of the stage; empty if that is nothing
     */
    public Arithmetic withDeviceShare(String split) {
        String share = split.isEmpty()
                ? ", whole"
                : ", split "
                        + Hash256.sha256(split.getBytes(StandardCharsets.UTF_8)).toShortHex();
        return withNameEnding(share);
    }

    private Arithmetic withNameEnding(String mark) {
        return device.isEmpty()
                ? new Arithmetic(order + mark, "", dependsOnBatch, cache, corrected, rope)
                : new Arithmetic("", device + mark, dependsOnBatch, cache, corrected, rope);
    }

    /** The same model and cache on CPUs of this order. An inexact pipeline may go on with their pages. One of mixed stages takes only its own. */
    public Arithmetic onCpus(String cpuOrder) {
        return withKernels(cpuOrder, false);
    }

    /** As {@link #onCpus}, for pages that any kernels may have computed. */
    public Arithmetic onAnyKernels() {
        return withKernels(ANY, true);
    }

    private Arithmetic withKernels(String name, boolean byBatch) {
        return !hasOneKindOfPages() ? this : new Arithmetic(name, "", byBatch, cache, corrected, rope);
    }

    /** Whether both compute the same function, and differ at most in how they round. */
    public boolean differsOnlyInRounding(Arithmetic other) {
        return corrected == other.corrected && rope == other.rope;
    }

    /** For tasks, KV backups, journals and provenances. */
    public String text() {
        return cache.equals(F16)
                ? textBesideCache()
                : cache.equals(INT8) ? textBesideCache() + markOf(INT8) : textWith(markOf(cache));
    }

    /** For lookups of prefixes. It names no cache but int8, as the files do not, and the node adds its own type. */
    public String textInLookups() {
        return cache.equals(INT8) || cache.equals(MIXED) ? text() : textBesideCache();
    }

    /** As Shoal 0.6 has named a file of this stage: without its RoPE's factors and its device's share. */
    public Arithmetic inOlderFiles() {
        return new Arithmetic(
                order, DEVICE_SHARE.matcher(device).replaceFirst(""), dependsOnBatch, cache, corrected, Rope.UNNAMED);
    }

    /** For a file, which names its cache in a field of its own. */
    public String textBesideCache() {
        return textWith("");
    }

    /** For a claim, which names its cache and its context in fields of their own. */
    public String textInClaims() {
        return withRope(Rope.UNNAMED).textBesideCache();
    }

    private String textWith(String cacheMark) {
        return (dependsOnBatch ? BY_BATCH : "") + order + device + rope.mark + cacheMark + corrected.mark;
    }
}
