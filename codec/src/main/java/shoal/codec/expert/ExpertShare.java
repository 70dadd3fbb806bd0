package shoal.codec.expert;

import java.util.BitSet;
import java.util.Locale;
import java.util.StringJoiner;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;

/** Which experts of each layer a node holds, such as {@code 0-3,8}, {@code even} or {@code all}. */
public final class ExpertShare {
    private static final int MOST = ExpertRegistry.MAX_EXPERTS;
    private static final int MAX_TEXT = 4096;
    private static final Pattern RANGE = Pattern.compile("([0-9]{1,5})(?:[-–]([0-9]{1,5}))?");

    public static final ExpertShare NONE = parse("none");
    public static final ExpertShare ALL = parse("all");

    private final BitSet experts;
    private final String text;

    private ExpertShare(BitSet experts, String text) {
        this.experts = experts;
        this.text = text;
    }

    /** @throws MalformedException with the text and what is allowed */
    public static ExpertShare parse(String given) {
        String text = given.replaceAll("[\\s\\p{Z}\\p{Cf}]+", " ")
                .strip()
                .toLowerCase(Locale.ROOT)
                .replaceAll(" ?([-–,]) ?", "$1");
        if (text.length() > MAX_TEXT) {
            throw refusal(given);
        }
        var experts = new BitSet();
        for (String part : text.split(",", -1)) {
            switch (part) {
                case "none" -> {}
                case "all" -> experts.set(0, MOST);
                case "even", "odd" ->
                    IntStream.range(0, MOST / 2).forEach(i -> experts.set(2 * i + (part.equals("odd") ? 1 : 0)));
                default -> {
                    Matcher range = RANGE.matcher(part);
                    if (!range.matches()) {
                        throw refusal(given);
                    }
                    int first = Integer.parseInt(range.group(1));
                    int last = range.group(2) == null ? first : Integer.parseInt(range.group(2));
                    if (first > last || last >= MOST) {
                        throw refusal(given);
                    }
                    experts.set(first, last + 1);
                }
            }
        }
        return new ExpertShare(experts, text.replace('–', '-'));
    }

    private static MalformedException refusal(String given) {
        return new MalformedException(
                "'" + Bounds.printable(given)
                        + "' names no experts; allowed are numbers from 0 and rising ranges with commas between them (0-3,8), even, odd, all and none");
    }

    public static ExpertShare of(BitSet experts) {
        var ranges = new StringJoiner(",").setEmptyValue("none");
        for (int first = experts.nextSetBit(0); first >= 0; first = experts.nextSetBit(experts.nextClearBit(first))) {
            int last = experts.nextClearBit(first) - 1;
            ranges.add(first == last ? String.valueOf(first) : first + "-" + last);
        }
        return new ExpertShare((BitSet) experts.clone(), ranges.toString());
    }

    public boolean contains(int expert) {
        return experts.get(expert);
    }

    public boolean isEmpty() {
        return experts.isEmpty();
    }

    /** Those that exist in a layer with so many experts. */
    public BitSet among(int expertsPerLayer) {
        return experts.get(0, expertsPerLayer);
    }

    public long bytesIn(ExpertRegistry registry) {
        return registry.isEmpty()
                ? 0
                : registry.totalBytes()
                        / registry.expertsPerLayer()
                        * among(registry.expertsPerLayer()).cardinality();
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof ExpertShare share && experts.equals(share.experts);
    }

    @Override
    public int hashCode() {
        return experts.hashCode();
    }

    /** What {@link #parse} reads. */
    @Override
    public String toString() {
        return text;
    }
}
