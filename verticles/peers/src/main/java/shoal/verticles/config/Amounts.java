package shoal.verticles.config;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.math.RoundingMode;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.LongSupplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Reads sizes, counts, shares and times as people write them. Each method returns null for a text that is no such thing. */
public final class Amounts {
    /** A comma before other than three digits is a decimal one. */
    private static final String NUMBER = "(\\d{1,3}(?:[,_]\\d{3})+|\\d{1,19}(?:[.,]\\d{1,9})?|\\.\\d{1,9}) ?";

    private static final Pattern SIZE = Pattern.compile(NUMBER + "(?:([kmgt])(i?b?)|b|bytes?)?(?:/s)?");
    private static final Pattern BITS = Pattern.compile(NUMBER + "([kmgKMG])(?:(?i:bit(?:/s)?)|bps|(?<=[KMG])b/s)");
    private static final Pattern COUNT = Pattern.compile(NUMBER + "([km]?)");
    private static final Pattern PERCENT = Pattern.compile(NUMBER + "%");
    private static final Pattern TIME =
            Pattern.compile("\\G" + NUMBER + "(?:([smhd])(?:econds?|ecs?|inutes?|ins?|ours?|ays?)? ?|$)");
    private static final Map<String, Integer> SECONDS = Map.of("s", 1, "m", 60, "h", 3600, "d", 86_400);

    private Amounts() {}

    /** As in GNU's tools, {@code G} and {@code GiB} are powers of 1024, and {@code GB} is one of 1000. */
    public static @Nullable Long bytes(String typed) {
        Matcher bits = BITS.matcher(typed.strip());
        if (bits.matches()) {
            return rounded(
                    number(bits).multiply(power(1000, plain(bits.group(2)))).divide(BigDecimal.valueOf(Byte.SIZE)));
        }
        Matcher size = SIZE.matcher(withoutGroups(plain(typed)));
        if (!size.matches()) {
            return null;
        }
        return size.group(2) == null
                ? whole(number(size))
                : rounded(number(size).multiply(power(size.group(3).equals("b") ? 1000 : 1024, size.group(2))));
    }

    /** @throws ProfileException unless it is a size above 0, or a share of this machine's memory */
    public static long bytes(String option, String typed) {
        if ((typed.endsWith("%") ? share(typed, Profile.Compute::machineMemoryBytes) : bytes(typed))
                        instanceof Long bytes
                && bytes > 0) {
            return bytes;
        }
        throw new ProfileException(
                option + " is '" + typed + "', allowed is a number of bytes such as 6000000000, 6G or 1.5GB.");
    }

    /** The shortest text that {@link #bytes} reads as this very size. */
    public static String sizeText(long bytes) {
        String shortest = Long.toString(bytes);
        for (String unit : List.of("K", "M", "G", "T", "kB", "MB", "GB", "TB")) {
            String text = BigDecimal.valueOf(bytes)
                            .divide(power(
                                    unit.length() == 1 ? 1024 : 1000,
                                    plain(unit).substring(0, 1)))
                            .stripTrailingZeros()
                            .toPlainString()
                    + unit;
            shortest =
                    text.length() < shortest.length() && !text.startsWith("0") && text.matches("\\d+(\\.\\d\\d?)?\\D+")
                            ? text
                            : shortest;
        }
        return shortest;
    }

    /** {@code 32k} is 32,768, as it is for the context of a model. */
    public static @Nullable Long count(String typed) {
        Matcher count = COUNT.matcher(withoutGroups(plain(typed)));
        return !count.matches()
                ? null
                : whole(count.group(2).isEmpty() ? number(count) : number(count).multiply(power(1024, count.group(2))));
    }

    /** That many percent of a whole, rounded up. The whole is asked for only if the text is a share of at most all of it. */
    static @Nullable Long share(String typed, LongSupplier whole) {
        Matcher percent = PERCENT.matcher(plain(typed));
        return percent.matches() && number(percent).compareTo(BigDecimal.valueOf(100)) <= 0
                ? rounded(number(percent).movePointLeft(2).multiply(BigDecimal.valueOf(whole.getAsLong())))
                : null;
    }

    /** Takes {@code 90}, {@code 5m} or {@code 1h30m}. */
    public static @Nullable Long seconds(String typed) {
        String text = withoutGroups(plain(typed));
        BigDecimal sum = BigDecimal.ZERO;
        for (Matcher part = TIME.matcher(text); part.find(); ) {
            sum = sum.add(number(part)
                    .multiply(BigDecimal.valueOf(part.group(2) == null ? 1 : SECONDS.getOrDefault(part.group(2), 1))));
            if (part.end() == text.length()) {
                return rounded(sum);
            }
        }
        return null;
    }

    private static String plain(String typed) {
        return typed.strip().toLowerCase(Locale.ROOT);
    }

    /** A number without a unit is whole, so {@code 50.000} is fifty thousand, as in much of Europe. */
    private static String withoutGroups(String text) {
        return text.matches("[1-9]\\d{0,2}([.'’\\h]\\d{3})+") ? text.replaceAll("\\D", "") : text;
    }

    private static BigDecimal number(Matcher found) {
        String digits = found.group(1);
        return new BigDecimal(
                digits.matches("[1-9]\\d*([,_]\\d{3})+")
                        ? digits.replaceAll("[,_]", "")
                        : digits.replaceFirst("[,_]", ".").replaceAll("[,_]", ""));
    }

    private static BigDecimal power(int base, String prefix) {
        return BigDecimal.valueOf(base).pow("kmgt".indexOf(prefix) + 1);
    }

    private static @Nullable Long whole(BigDecimal value) {
        return value.stripTrailingZeros().scale() <= 0 ? rounded(value) : null;
    }

    private static @Nullable Long rounded(BigDecimal value) {
        BigInteger up = value.setScale(0, RoundingMode.CEILING).toBigInteger();
        return up.bitLength() < Long.SIZE ? Long.valueOf(up.longValue()) : null;
    }
}
