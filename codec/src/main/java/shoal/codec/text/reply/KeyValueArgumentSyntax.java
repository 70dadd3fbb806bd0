package shoal.codec.text.reply;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import shoal.codec.text.grammar.Schema;

/**
 * How arguments are written as pairs of key and value, such as {@code <parameter=city>Oslo</parameter>} or {@code city='Oslo'}.
 *
 * @param variants in the order in which a parser tries them; the last one takes values of every type
 * @param sorted whether the template sorts the keys
 */
record KeyValueArgumentSyntax(List<Variant> variants, Marker separator, Notation notation, boolean sorted) {
    /** The markers around a value. The opening one holds the key. */
    record Variant(Marker open, Marker close, Content content) {}

    enum Content {
        /** A string without escapes. */
        STRING,
        /** A value that shows its own type. */
        LITERAL,
        /** Either of the two: the tool's schema decides. */
        UNTYPED
    }

    /** How lists and objects are written inside a value. */
    enum Notation {
        JSON,
        PYTHON,
        /** Like JSON, with bare keys and with {@link KeyValueArgumentSyntax#quote} around strings. */
        BARE_KEYS,
        /** Members are pairs again, and the members of a list have the key {@link KeyValueArgumentSyntax#ITEM}. */
        NESTED_PAIRS
    }

    static final String ITEM = "item";

    /** The family's own quotation mark, or the empty string. */
    String quote() {
        return notation == Notation.BARE_KEYS ? variants.getFirst().close.text() : "";
    }

    Stream<Marker> markers() {
        return Stream.concat(Stream.of(separator), variants.stream().flatMap(each -> Stream.of(each.open, each.close)));
    }

    String write(Map<?, ?> arguments, UnaryOperator<String> markup) {
        List<String> pairs = new ArrayList<>();
        arguments.forEach((key, value) -> {
            Variant variant = value instanceof String ? variants.getFirst() : variants.getLast();
            Function<Marker, String> filled = marker -> markup.apply(marker.text())
                    .replace(Marker.TYPE, Schema.typeOf(value))
                    .replace(Marker.KEY, String.valueOf(key));
            String text = value instanceof String string && variant.content != Content.LITERAL
                    ? string
                    : LiteralConverter.spacedJson(value);
            pairs.add(filled.apply(variant.open) + text + filled.apply(variant.close));
        });
        return String.join(markup.apply(separator.text()), pairs);
    }
}
