package shoal.bridge.kernel.ggml;

import java.util.Arrays;
import java.util.Optional;
import java.util.stream.Stream;

/** @param number such as {@code 0.29.0}; empty for a build without one, which counts as the oldest */
public record GgmlVersion(String number) implements Comparable<GgmlVersion> {
    /** The operation is older, but its state had other shapes. */
    public static final String WITH_DELTA_NET = "0.25.0";

    /** The oldest version whose sources were seen to have F8_E4M3. */
    public static final String WITH_F8 = "1.0.0";

    /** @param name as {@link Ggml#name} */
    public static GgmlVersion ofName(String name) {
        return new GgmlVersion(name.replaceFirst("^ggml ?", ""));
    }

    @Override
    public int compareTo(GgmlVersion other) {
        return Arrays.compare(numbers(), other.numbers());
    }

    private int[] numbers() {
        return Stream.of((number.isEmpty() ? Ggml.OLDEST : number).split("\\."))
                .mapToInt(Integer::parseInt)
                .toArray();
    }

    /** A sentence on what it cannot do, if it is too old for something. */
    public Optional<String> lack() {
        return compareTo(new GgmlVersion(WITH_DELTA_NET)) >= 0
                ? Optional.empty()
                : Optional.of((number.isEmpty() ? "Its ggml names no version" : "Its ggml is " + number)
                        + ", so Qwen 3.5 and later stay on the CPU: they need ggml " + WITH_DELTA_NET + ".");
    }
}
