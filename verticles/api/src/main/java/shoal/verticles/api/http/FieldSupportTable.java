package shoal.verticles.api.http;

import static shoal.verticles.api.http.RequestFields.isGiven;

import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Says of each field of a request whether it is honoured, ignored or refused. {@code api/fields.txt} has the entries, and explains them. */
public final class FieldSupportTable {
    public enum Verdict {
        HONOURED,
        HARMLESS,
        IGNORED,
        REFUSED,
        NOTED
    }

    /**
     * @param neutral the values that ask for nothing
     * @param meant the field of which this is another name, or null
     * @param remark for the client; may be empty
     */
    public record Entry(
            Verdict verdict,
            List<JsonNode> neutral,
            @Nullable String meant,
            String remark) {
        boolean asks(JsonNode value) {
            return isGiven(value)
                    && neutral.stream()
                            .noneMatch(each -> each.isNumber() && value.isNumber()
                                    ? each.asDouble() == value.asDouble(Double.NaN)
                                    : each.equals(value));
        }
    }

    private static final String TYPE = "type=";
    private static final int MAX_NAME = 64;
    private static final List<JsonNode> EMPTY = values(Stream.of("false", "0", "\"\"", "[]", "{}"));
    private static final Entry UNKNOWN =
            new Entry(Verdict.IGNORED, values(Stream.of("\"\"", "[]", "{}")), null, "no such field is known");

    /** By route or group, then by place, then by name. */
    private static final Map<String, Map<String, Map<String, Entry>>> TABLE =
            read(ClasspathResources.text("api/fields.txt"));

    private final Map<String, Map<String, Entry>> places;

    private FieldSupportTable(Map<String, Map<String, Entry>> places) {
        this.places = places;
    }

    public static FieldSupportTable of(String route) {
        return new FieldSupportTable(
                Objects.requireNonNull(TABLE.get(route), () -> "api/fields.txt has no section for " + route));
    }

    /** The entries by place and name. A request's top has the empty place. */
    public Map<String, Map<String, Entry>> places() {
        return Collections.unmodifiableMap(places);
    }

    /**
     * Gives fields their usual names, and takes out what has no effect, for templates print all of a tool or message.
     *
     * @throws ApiException naming a field or kind that is refused
     */
    public RequestWarnings apply(ObjectNode body) {
        var warnings = new RequestWarnings();
        fields(body, "", warnings);
        return warnings;
    }

    private void fields(ObjectNode object, String place, RequestWarnings warnings) {
        Map<String, Entry> entries = Objects.requireNonNull(places.get(place));
        for (String name : List.copyOf(object.propertyNames())) {
            if (!place.isEmpty() && (name.equals("type") || name.equals("role"))) {
                continue;
            }
            JsonNode value = object.path(name);
            String path = (place.isEmpty() ? "" : place + ".") + Bounds.abridge(name, MAX_NAME);
            Entry entry = entries.getOrDefault(name, UNKNOWN);
            if (entry.meant() != null && !isGiven(object.path(entry.meant()))) {
                object.set(entry.meant(), value);
            }
            if (entry.asks(value)) {
                judge(entry, path, path, warnings);
            }
            if (entry != UNKNOWN && places.containsKey(path)) {
                if (value instanceof ArrayNode list) {
                    List<JsonNode> kept = list.valueStream()
                            .filter(each -> member(each, path, warnings))
                            .toList();
                    list.removeAll().addAll(kept);
                } else {
                    member(value, path, warnings);
                }
            }
            if (entry != UNKNOWN && entry.verdict() != Verdict.HONOURED) {
                object.remove(name);
            }
        }
    }

    /** Returns whether it stays. The readers of parts and tools deal with a type that has no entry. */
    private boolean member(JsonNode member, String place, RequestWarnings warnings) {
        if (!(member instanceof ObjectNode object)) {
            return true;
        }
        String type = object.path("type").isString() ? object.path("type").asString() : "";
        Entry entry = type.isEmpty() ? null : ofType(Objects.requireNonNull(places.get(place)), type);
        if (entry != null) {
            judge(entry, place, "the type " + type + " in " + place, warnings);
        }
        if (type.isEmpty() || entry != null && entry.verdict() == Verdict.HONOURED) {
            fields(object, place, warnings);
        }
        return entry == null || entry.verdict() == Verdict.HONOURED || entry.verdict() == Verdict.NOTED;
    }

    private static @Nullable Entry ofType(Map<String, Entry> entries, String type) {
        Entry exact = entries.get(TYPE + type);
        String family = family(type);
        return exact != null || family.equals(type)
                ? exact
                : entries.entrySet().stream()
                        .filter(each -> family(each.getKey()).equals(TYPE + family))
                        .map(Map.Entry::getValue)
                        .findFirst()
                        .orElse(null);
    }

    /** Vendors put a date after the type of a tool. This has a star in its place. */
    public static String family(String type) {
        return type.replaceFirst("_\\d{4}_?\\d{2}_?\\d{2}$", "_*");
    }

    private static void judge(Entry entry, String path, String subject, RequestWarnings warnings) {
        switch (entry.verdict()) {
            case REFUSED ->
                throw ApiException.wrong(
                        path,
                        subject + " is not supported; " + (entry.remark().isEmpty() ? "leave it out" : entry.remark()));
            case IGNORED -> warnings.ignored(subject, entry.remark());
            case HONOURED, HARMLESS, NOTED -> {}
        }
    }

    private static Map<String, Map<String, Map<String, Entry>>> read(String text) {
        Map<String, Map<String, Map<String, Entry>>> table = new HashMap<>();
        Map<String, Map<String, Entry>> section = new HashMap<>();
        String place = "";
        for (String line : text.lines()
                .filter(each -> !each.isBlank() && !each.startsWith("#"))
                .toList()) {
            String[] halves = line.split("#", 2);
            List<String> words = List.of(halves[0].strip().split("\\s+"));
            List<String> rest = words.subList(1, words.size());
            if (line.startsWith("[")) {
                section =
                        table.computeIfAbsent(words.getFirst().replaceAll("[\\[\\]]", ""), _ -> new LinkedHashMap<>());
                place = rest.isEmpty() ? "" : rest.getFirst().replace("]", "");
            } else if (words.getFirst().equals("with")) {
                for (String group : rest) {
                    include(Objects.requireNonNull(table.get(group), group), section, place);
                }
            } else {
                int end = Math.max(rest.indexOf("unless"), rest.indexOf("as"));
                var entry = new Entry(
                        Verdict.valueOf(words.getFirst().toUpperCase(Locale.ROOT)),
                        rest.contains("unless") ? values(rest.stream().skip(end + 1L)) : EMPTY,
                        rest.contains("as") ? rest.getLast() : null,
                        halves.length > 1 ? halves[1].strip() : "");
                for (String name : end < 0 ? rest : rest.subList(0, end)) {
                    add(section, place, name, entry);
                }
            }
        }
        return table;
    }

    private static void include(
            Map<String, Map<String, Entry>> group, Map<String, Map<String, Entry>> section, String place) {
        group.forEach((inner, entries) -> entries.forEach((name, entry) ->
                add(section, place.isEmpty() || inner.isEmpty() ? place + inner : place + "." + inner, name, entry)));
    }

    private static void add(Map<String, Map<String, Entry>> section, String place, String name, Entry entry) {
        if (section.computeIfAbsent(place, _ -> new LinkedHashMap<>()).put(name, entry) != null) {
            throw new IllegalStateException("api/fields.txt has " + name + " twice in '" + place + "'");
        }
    }

    private static List<JsonNode> values(Stream<String> json) {
        return json.map(JsonMapper.shared()::readTree).toList();
    }
}
