package shoal.codec.text.grammar;

import static shoal.codec.text.grammar.SchemaValues.decimal;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.math.RoundingMode;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** Writes the GBNF of the integers or numbers within a schema's limits. */
final class NumberGrammar {
    private static final int MAX_PLACES = 15;

    /** Next to a limit with a fraction, a number may have so many more decimal places than the limit. */
    private static final int EXTRA_PLACES = 4;

    private NumberGrammar() {}

    private record Limits(
            @Nullable BigDecimal min,
            boolean minOpen,
            @Nullable BigDecimal max,
            boolean maxOpen) {
        boolean isNone() {
            return min == null && max == null;
        }

        Limits negated() {
            return new Limits(max == null ? null : max.negate(), maxOpen, min == null ? null : min.negate(), minOpen);
        }

        Limits scaled(int places) {
            return new Limits(
                    min == null ? null : min.movePointRight(places),
                    minOpen,
                    max == null ? null : max.movePointRight(places),
                    maxOpen);
        }

        /** Returns the smallest integer within the limits, or null if there is no lower limit. */
        @Nullable BigInteger least() {
            if (min == null) {
                return null;
            }
            BigInteger up = min.setScale(0, RoundingMode.CEILING).toBigInteger();
            return minOpen && new BigDecimal(up).compareTo(min) == 0 ? up.add(BigInteger.ONE) : up;
        }

        @Nullable BigInteger greatest() {
            if (max == null) {
                return null;
            }
            BigInteger down = max.setScale(0, RoundingMode.FLOOR).toBigInteger();
            return maxOpen && new BigDecimal(down).compareTo(max) == 0 ? down.subtract(BigInteger.ONE) : down;
        }
    }

    private static Limits limits(Map<String, @Nullable Object> schema) {
        BigDecimal min = schema.containsKey("minimum") ? decimal(schema.get("minimum"), "minimum") : null;
        BigDecimal max = schema.containsKey("maximum") ? decimal(schema.get("maximum"), "maximum") : null;
        boolean minOpen = false;
        boolean maxOpen = false;
        if (schema.get("exclusiveMinimum") instanceof Number) {
            BigDecimal other = decimal(schema.get("exclusiveMinimum"), "exclusiveMinimum");
            if (min == null || other.compareTo(min) >= 0) {
                min = other;
                minOpen = true;
            }
        }
        if (schema.get("exclusiveMaximum") instanceof Number) {
            BigDecimal other = decimal(schema.get("exclusiveMaximum"), "exclusiveMaximum");
            if (max == null || other.compareTo(max) <= 0) {
                max = other;
                maxOpen = true;
            }
        }
        return new Limits(min, minOpen, max, maxOpen);
    }

    static String integer(Map<String, @Nullable Object> schema) {
        Limits limits = limits(schema);
        decimalPlaces(schema); // Every step that it accepts divides 1.
        return limits.isNone() ? "integer" : wholeBetween(limits.least(), limits.greatest());
    }

    private static String wholeBetween(@Nullable BigInteger least, @Nullable BigInteger greatest) {
        List<String> options = new ArrayList<>();
        if (greatest == null || greatest.signum() >= 0) {
            options.add(digits(least == null ? BigInteger.ZERO : least.max(BigInteger.ZERO), greatest));
        }
        if (least == null || least.signum() < 0) {
            BigInteger from = greatest == null || greatest.signum() >= 0 ? BigInteger.ONE : greatest.negate();
            options.add("\"-\" (" + digits(from, least == null ? null : least.negate()) + ")");
        }
        options.removeIf(String::isEmpty);
        if (options.isEmpty() || least != null && greatest != null && least.compareTo(greatest) > 0) {
            throw new MalformedException(
                    "the JSON schema leaves no whole number between " + least + " and " + greatest);
        }
        return String.join(" | ", options);
    }

    /** Decimal numbers from..to, neither below 0, without leading zeros; to null for 16 digits or as many as from has, and one more. */
    private static String digits(BigInteger from, @Nullable BigInteger to) {
        int length = from.toString().length();
        if (length > 100 || to != null && to.toString().length() > 100) {
            throw new MalformedException("a limit in the JSON schema has more than 100 digits");
        }
        List<String> options = new ArrayList<>();
        BigInteger low = from;
        int last = to == null ? length : to.toString().length();
        for (int digits = length; digits <= last; digits++) {
            BigInteger high = BigInteger.TEN.pow(digits).subtract(BigInteger.ONE);
            if (to != null) {
                high = high.min(to);
            }
            if (low.compareTo(high) <= 0) {
                sameLength(low.toString(), high.toString(), "", options);
            }
            low = BigInteger.TEN.pow(digits);
        }
        if (to == null) {
            options.add("[1-9] [0-9]{" + length + "," + Math.max(15, length + 1) + "}");
        }
        return String.join(" | ", options);
    }

    private static void sameLength(String low, String high, String prefix, List<String> options) {
        if (low.isEmpty()) {
            options.add("\"" + prefix + "\"");
            return;
        }
        int rest = low.length() - 1;
        if (low.equals("0".repeat(rest + 1)) && high.equals("9".repeat(rest + 1))) {
            options.add((prefix.isEmpty() ? "" : "\"" + prefix + "\" ") + "[0-9]{" + (rest + 1) + "}");
            return;
        }
        char from = low.charAt(0);
        char to = high.charAt(0);
        if (from == to) {
            sameLength(low.substring(1), high.substring(1), prefix + from, options);
            return;
        }
        boolean lowWhole = low.substring(1).equals("0".repeat(rest));
        boolean highWhole = high.substring(1).equals("9".repeat(rest));
        if (!lowWhole) {
            sameLength(low.substring(1), "9".repeat(rest), prefix + from, options);
        }
        char first = lowWhole ? from : (char) (from + 1);
        char last = highWhole ? to : (char) (to - 1);
        if (first <= last) {
            options.add((prefix.isEmpty() ? "" : "\"" + prefix + "\" ") + "[" + first + "-" + last + "]"
                    + (rest == 0 ? "" : " [0-9]{" + rest + "}"));
        }
        if (!highWhole) {
            sameLength("0".repeat(rest), high.substring(1), prefix + to, options);
        }
    }

    /** Returns the integers within the limits, or null if there are more than {@code most}. */
    static @Nullable List<BigInteger> integers(Map<String, @Nullable Object> schema, int most) {
        Limits limits = limits(schema);
        BigInteger least = limits.least();
        BigInteger greatest = limits.greatest();
        if (least == null || greatest == null || greatest.subtract(least).compareTo(BigInteger.valueOf(most)) >= 0) {
            return null;
        }
        List<BigInteger> all = new ArrayList<>();
        for (BigInteger one = least; one.compareTo(greatest) <= 0; one = one.add(BigInteger.ONE)) {
            all.add(one);
        }
        return all;
    }

    static String number(Map<String, @Nullable Object> schema) {
        Limits limits = limits(schema);
        if (limits.isNone() && !schema.containsKey("multipleOf")) {
            return "number";
        }
        BigInteger least = limits.least();
        BigInteger greatest = limits.greatest();
        List<String> options = new ArrayList<>();
        if (least == null || greatest == null || least.compareTo(greatest) <= 0) {
            options.add(wholeBetween(least, greatest));
        }
        int places = decimalPlaces(schema);
        if (places > 0) {
            options.addAll(positiveFractions(limits, places));
            positiveFractions(limits.negated(), places).forEach(option -> options.add("\"-\" " + option));
        }
        if (options.isEmpty()) {
            throw new MalformedException(
                    "the JSON schema's limits leave no number of up to " + places + " decimal places; make them wider");
        }
        return String.join(" | ", options);
    }

    private static int decimalPlaces(Map<String, @Nullable Object> schema) {
        if (!schema.containsKey("multipleOf")) {
            return MAX_PLACES;
        }
        BigDecimal step = decimal(schema.get("multipleOf"), "multipleOf").stripTrailingZeros();
        if (!step.unscaledValue().equals(BigInteger.ONE) || step.scale() < 0) {
            throw new MalformedException(
                    "the JSON schema's 'multipleOf' must be 1, 0.1, 0.01 and so on; list the values, or leave it out");
        }
        return Math.min(step.scale(), MAX_PLACES);
    }

    /** Returns alternatives for the numbers with a point and no sign. */
    private static List<String> positiveFractions(Limits limits, int places) {
        List<String> options = new ArrayList<>();
        BigDecimal min = limits.min == null ? BigDecimal.ZERO : limits.min.max(BigDecimal.ZERO);
        BigDecimal max = limits.max;
        if (max != null && max.signum() <= 0) {
            return options;
        }
        String inner = digits(
                min.setScale(0, RoundingMode.CEILING).toBigInteger(),
                max == null ? null : max.toBigInteger().subtract(BigInteger.ONE));
        if (!inner.isEmpty()) {
            options.add("(" + inner + ") \".\" [0-9]{0," + (places - 1) + "} [1-9]");
        }
        // A limit such as 0.25 allows only some fractions of its whole part.
        Map<BigInteger, Integer> partial = new TreeMap<>();
        for (BigDecimal limit : max == null ? List.of(min) : List.of(min, max)) {
            int scale = limit.stripTrailingZeros().scale();
            if (scale > 0) {
                partial.merge(limit.toBigInteger(), Math.min(places, scale + EXTRA_PLACES), Math::max);
            }
        }
        partial.forEach((whole, most) -> {
            for (int length = 1; length <= most; length++) {
                fractionsOf(whole, length, limits, options);
            }
        });
        return options;
    }

    private static void fractionsOf(BigInteger whole, int length, Limits limits, List<String> options) {
        BigInteger unit = BigInteger.TEN.pow(length);
        BigInteger base = whole.multiply(unit);
        Limits scaled = limits.scaled(length);
        BigInteger low =
                Objects.requireNonNullElse(scaled.least(), base).subtract(base).max(BigInteger.ONE);
        BigInteger high = Objects.requireNonNullElse(scaled.greatest(), base.add(unit))
                .subtract(base)
                .min(unit.subtract(BigInteger.ONE));
        if (low.compareTo(high) <= 0) {
            String padded = "%0" + length + "d";
            sameLength(
                    String.format(Locale.ROOT, padded, low),
                    String.format(Locale.ROOT, padded, high),
                    whole + ".",
                    options);
        }
    }
}
