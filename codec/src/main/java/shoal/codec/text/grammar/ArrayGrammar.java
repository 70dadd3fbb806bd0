package shoal.codec.text.grammar;

import static shoal.codec.text.grammar.SchemaValues.count;
import static shoal.codec.text.grammar.SchemaValues.list;
import static shoal.codec.text.grammar.SchemaValues.times;

import java.math.BigInteger;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** Writes the GBNF of an array: a list, a tuple, or a set of listed values. */
final class ArrayGrammar {
    /** Unique items in any order take 2^n rules. */
    private static final int MAX_UNORDERED = 8;

    private final SchemaRules rules;
    private final SchemaMerger schemas;
    private final Function<@Nullable Object, String> visit;

    /** @param visit names the rule of a nested schema */
    ArrayGrammar(SchemaRules rules, SchemaMerger schemas, Function<@Nullable Object, String> visit) {
        this.rules = rules;
        this.schemas = schemas;
        this.visit = visit;
    }

    String gbnf(Map<String, @Nullable Object> schema) {
        List<?> first = schema.containsKey("prefixItems") ? list(schema.get("prefixItems"), "prefixItems") : List.of();
        Object rest = schema.get("items");
        if (rest instanceof List<?> tuple) { // draft 7
            first = tuple;
            rest = schema.get("additionalItems");
        }
        BigInteger min = Objects.requireNonNullElse(count(schema, "minItems"), BigInteger.ZERO);
        BigInteger max = count(schema, "maxItems");
        if (max != null && BigInteger.valueOf(first.size()).compareTo(max) > 0) {
            first = first.subList(0, max.intValue());
        }
        if (Boolean.TRUE.equals(schema.get("uniqueItems")) && (max == null || max.compareTo(BigInteger.ONE) > 0)) {
            return unique(first.isEmpty() && rest != null ? ListedValues.finite(rest, schemas) : null, min, max);
        }
        StringBuilder body = new StringBuilder("\"[\" ws ");
        for (int i = 0; i < first.size(); i++) {
            body.append(i == 0 ? "" : "\",\" ws ")
                    .append(visit.apply(first.get(i)))
                    .append(" ws ");
        }
        BigInteger done = BigInteger.valueOf(first.size());
        BigInteger least = min.subtract(done).max(BigInteger.ZERO);
        BigInteger most = max == null ? null : max.subtract(done);
        boolean closed = Boolean.FALSE.equals(rest) || rest == null && !first.isEmpty() && least.signum() == 0;
        if (closed && least.signum() > 0) {
            throw new MalformedException(
                    "the JSON schema's 'minItems' is " + min + ", but it allows " + done + " items");
        }
        if (!closed && (most == null || most.signum() > 0)) {
            String item = rest == null ? "value" : visit.apply(rest);
            BigInteger one = BigInteger.ONE;
            if (first.isEmpty()) {
                String all = item + " ws (\",\" ws " + item + " ws)"
                        + times(least.subtract(one).max(BigInteger.ZERO), most == null ? null : most.subtract(one));
                body.append(least.signum() == 0 ? "(" + all + ")? " : all + " ");
            } else {
                body.append("(\",\" ws ")
                        .append(item)
                        .append(" ws)")
                        .append(times(least, most))
                        .append(' ');
            }
        }
        return body.append("\"]\"").toString();
    }

    private String unique(@Nullable List<@Nullable Object> values, BigInteger min, @Nullable BigInteger max) {
        if (values == null) {
            throw new MalformedException(
                    "the JSON schema's 'uniqueItems' needs items from a fixed list, such as an enum; list them, or leave it out");
        }
        var size = BigInteger.valueOf(values.size());
        BigInteger most = max == null ? size : max.min(size);
        if (min.compareTo(most) > 0) {
            throw new MalformedException(
                    "the JSON schema's 'minItems' is " + min + ", but it allows " + most + " unique items");
        }
        List<String> items = new ArrayList<>();
        values.forEach(value -> items.add(rules.add(JsonLiteral.gbnf(value) + " ws")));
        String all = items.size() <= MAX_UNORDERED
                ? inAnyOrder(items, min.intValue(), most.intValue())
                : inListedOrder(items, min.intValue(), most.intValue());
        return "\"[\" ws " + all + " \"]\"";
    }

    /** Makes a rule for each subset of items that may have come already. */
    private String inAnyOrder(List<String> items, int min, int max) {
        var after = new String[1 << items.size()];
        for (int used = after.length - 1; used >= 0; used--) {
            int length = Integer.bitCount(used);
            if (length > max) {
                continue;
            }
            List<String> options = new ArrayList<>();
            for (int i = 0; i < items.size() && length < max; i++) {
                if ((used & 1 << i) == 0) {
                    options.add(comma(length) + items.get(i) + " " + after[used | 1 << i]);
                }
            }
            if (length >= min) {
                options.add("\"\"");
            }
            after[used] = rules.add(String.join(" | ", options));
        }
        return after[0];
    }

    /** Makes a rule for each item and each length that the array may have before it. */
    private String inListedOrder(List<String> items, int min, int max) {
        boolean bounded = max < items.size();
        int counted = bounded ? max : Math.max(min, 1);
        Map<Integer, String> later = new HashMap<>();
        for (int length = min; length <= counted; length++) {
            later.put(length, "\"\"");
        }
        for (String item : items.reversed()) {
            for (int length = 0; length < (bounded ? counted : counted + 1); length++) {
                String taken = later.get(Math.min(length + 1, counted));
                String skipped = later.get(length);
                if (taken != null) {
                    later.put(
                            length,
                            rules.add(comma(length) + item + " " + taken + (skipped == null ? "" : " | " + skipped)));
                }
            }
        }
        return Objects.requireNonNull(later.get(0));
    }

    private static String comma(int itemsBefore) {
        return itemsBefore == 0 ? "" : "\",\" ws ";
    }
}
