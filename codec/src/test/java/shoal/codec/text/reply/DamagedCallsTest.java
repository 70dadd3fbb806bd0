package shoal.codec.text.reply;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Calls that a published template writes are damaged in one place. What comes back is the calls that were meant, or visibly
 * less: an invalid call, text or thought in place of each that is missing. It is never another valid call.
 */
@Tag("parsers")
class DamagedCallsTest {
    private static final long SEED = Long.getLong("shoal.seed", 49);
    private static final int ROUNDS = Integer.getInteger("shoal.rounds", 2);

    /** Of each reply's damaged copies, this many are tried. */
    private static final int SAMPLE = Boolean.getBoolean("shoal.deep") ? Integer.MAX_VALUE : 6;

    /** No value holds any of these, so each match is the template's. */
    private static final Pattern TAG =
            Pattern.compile("]<]minimax\\[>\\[|<!\\[CDATA\\[|]]>|<[^<>\\n]{1,80}>|\\[/?[A-Z_]{4,}]|```|[{}\\[\\]()]");

    private static final Pattern NAME_FIRST =
            Pattern.compile("(\"(?:tool_)?name\": ?\"[\\w.-]+\"),\\s*(\"(?:arguments|parameters)\": ?)(?=\\{)");
    private static final List<String> KEYS = List.of("body", "file", "id", "name", "type");
    private static final List<String> STRINGS =
            List.of("one.txt", "first", "two words", "a\nb", "a line\n", " x", "7", "", "a, b: c", "é 🐟");

    /** @param harmless whether the calls must come back */
    private record Damage(String kind, String text, boolean harmless) {}

    @ParameterizedTest
    @MethodSource("shoal.codec.text.reply.RoundTripTest#families")
    void theResultIsNeverAnotherCall(Family family) {
        var random = new Random(SEED + family.name().hashCode());
        for (int round = 0; round < ROUNDS; round++) {
            List<Reply.Call> calls = new ArrayList<>();
            List<Object> tools = new ArrayList<>();
            for (int i = Math.min(1 + round % 2, RoundTripTest.mostCalls(family)); i > 0; i--) {
                Map<String, Object> arguments = object(random, 2);
                calls.add(new Reply.Call("write" + "_all".repeat(i - 1), arguments));
                tools.add(Family.tool(calls.getLast().name(), RoundTripTest.schemaOf(arguments), false));
            }
            List<Integer> prompt = family.prompt(tools);
            String written = RoundTripTest.written(family, tools, random.nextBoolean() ? "Pondering" : "", "", calls);
            Reply intact = family.parse(prompt, tools, written, written::length);
            assertEquals(calls, intact.calls(), written);

            List<Damage> damages = damages(written, random);
            Collections.shuffle(damages, random);
            for (Damage damage : damages.subList(0, Math.min(SAMPLE, damages.size()))) {
                boolean finished = !damage.kind.equals("cut off");
                Reply reply = family.parse(prompt, tools, damage.text, written::length, finished);
                String where = ("seed " + SEED + ", " + damage.kind + ": " + damage.text + " gives " + reply)
                        .replace("\n", "⏎");
                assertEquals(
                        reply, family.parse(prompt, tools, damage.text, () -> 1 + random.nextInt(5), finished), where);
                List<Reply.Call> valid = reply.calls().stream()
                        .filter(call -> call.arguments() instanceof Map)
                        .toList();
                assertEquals(calls.stream().filter(valid::contains).toList(), valid, where);
                boolean lossShows = valid.size() < reply.calls().size()
                        || !reply.text().isBlank()
                        || !reply.thought().equals(intact.thought());
                assertTrue(valid.equals(calls) || !damage.harmless && (lossShows || !finished), where);
            }
        }
    }

    private static List<Damage> damages(String written, Random random) {
        List<Damage> all = new ArrayList<>();
        List<MatchResult> tags = TAG.matcher(written).results().toList();
        for (MatchResult tag : tags) {
            String before = written.substring(0, tag.start());
            String after = written.substring(tag.end());
            String text = tag.group();
            all.add(new Damage("drop", before + after, false));
            all.add(new Damage("double", before + text + text + after, false));
            all.add(new Damage(
                    "cut off", written.substring(0, tag.start() + random.nextInt(text.length() + 1)), false));
            if (text.length() > 1) {
                all.add(new Damage("cut", before + text.substring(0, random.nextInt(1, text.length())) + after, false));
            }
            // The line end before a tag is the template's, unless it is a value's last character.
            if (before.endsWith("\n") && !before.endsWith("a line\n") && text.startsWith("<")) {
                all.add(new Damage("drop line", before.substring(0, before.length() - 1) + after, false));
                all.add(new Damage("indent", before + "  " + text + after, false));
            }
            if (text.startsWith("<") && after.startsWith("\n<")) {
                all.add(new Damage("blanks", before + text + " " + after, true));
            }
        }
        Matcher name = NAME_FIRST.matcher(written);
        while (name.find()) {
            int end = closingBrace(written, name.end()) + 1;
            String arguments = name.group(2) + written.substring(name.end(), end);
            String before = written.substring(0, name.start());
            all.add(new Damage("reorder", before + arguments + ", " + name.group(1) + written.substring(end), true));
            all.add(new Damage(
                    "blanks",
                    before + "\n  " + name.group(1) + " ,\n  " + arguments + " \n" + written.substring(end),
                    true));
        }
        return all;
    }

    private static int closingBrace(String text, int open) {
        int at = open;
        for (int depth = 1; depth > 0; ) {
            at++;
            depth += text.charAt(at) == '{' ? 1 : text.charAt(at) == '}' ? -1 : 0;
        }
        return at;
    }

    /** The keys come in any order. */
    private static Map<String, Object> object(Random random, int depth) {
        List<String> keys = new ArrayList<>(KEYS);
        Collections.shuffle(keys, random);
        Map<String, Object> object = new LinkedHashMap<>();
        for (String key : keys.subList(0, random.nextInt(depth == 2 ? 2 : 0, depth + 2))) {
            object.put(
                    key,
                    switch (random.nextInt(depth == 0 ? 6 : 8)) {
                        case 0 -> random.nextInt(100);
                        case 1 -> random.nextBoolean();
                        case 6 ->
                            Collections.nCopies(random.nextInt(3), random.nextBoolean() ? "item" : object(random, 0));
                        case 7 -> object(random, depth - 1);
                        default -> STRINGS.get(random.nextInt(STRINGS.size()));
                    });
        }
        return object;
    }
}
