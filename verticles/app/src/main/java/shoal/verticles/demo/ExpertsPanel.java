package shoal.verticles.demo;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import tools.jackson.databind.JsonNode;

/** Draws a stage's experts, where they came from, and the end of the text, within 80 columns and 23 lines. */
final class ExpertsPanel {
    private static final int WIDTH = 78;
    private static final int MAP_ROWS = 12;
    private static final int TEXT_ROWS = 4;
    private static final int LABEL = 4;

    private final boolean colours;

    ExpertsPanel(boolean colours) {
        this.colours = colours;
    }

    /** @param news an "experts" event */
    List<String> map(JsonNode news) {
        List<String> rows =
                news.path("map").valueStream().map(JsonNode::asString).toList();
        int all = rows.isEmpty() ? 1 : rows.getFirst().length();
        int experts = Math.min(all, WIDTH - LABEL - 1);
        String gap = experts <= 16 ? " " : "";
        int columns = Math.min(Math.ceilDiv(rows.size(), MAP_ROWS), WIDTH / (LABEL + 1 + experts * (1 + gap.length())));
        int height = Math.min(MAP_ROWS, Math.ceilDiv(rows.size(), Math.max(1, columns)));
        var lines = new ArrayList<String>();
        lines.add("layers down, experts 0-" + (experts - 1) + " across"
                + (experts < all || height * columns < rows.size() ? " (a part of them)" : ""));
        for (int row = 0; row < height; row++) {
            var line = new StringBuilder();
            for (int layer = row; layer < Math.min(rows.size(), height * columns); layer += height) {
                line.append(String.format(
                        Locale.ROOT, "%3d ", news.path("first_layer").asInt() + layer));
                rows.get(layer)
                        .chars()
                        .limit(experts)
                        .forEach(letter -> line.append(paint((char) letter)).append(gap));
                line.append(' ');
            }
            lines.add(line.toString().stripTrailing());
        }
        JsonNode counts = news.path("counts");
        lines.add(String.format(
                Locale.ROOT,
                "%s in memory  %s hit  missed, from: %s peer's memory  %s own disk  %s peer's disk",
                paint('o'),
                paint('H'),
                paint('M'),
                paint('D'),
                paint('P')));
        lines.add(String.format(
                Locale.ROOT,
                "%s%s%s prefetched   %,d hits, %,d late, %,d misses, %,d prefetches",
                paint('m'),
                paint('d'),
                paint('p'),
                counts.path("hit").asLong(),
                counts.path("late").asLong(),
                counts.path("miss").asLong(),
                counts.path("prefetched").asLong()));
        return lines;
    }

    private String paint(char letter) {
        String code = switch (Character.toUpperCase(letter)) {
            case 'H' -> "32";
            case 'M' -> "36";
            case 'D' -> "33";
            case 'P' -> "35";
            default -> "2";
        };
        boolean isMiss = "MDP".indexOf(letter) >= 0;
        return colours ? "\u001b[" + (isMiss ? "7;" : "") + code + "m" + letter + "\u001b[0m" : String.valueOf(letter);
    }

    /** The last lines of a text. */
    static List<String> tail(String text) {
        List<String> lines = Pattern.compile("\\S.{0," + (WIDTH - 1) + "}(?= |$)|\\S{" + WIDTH + "}")
                .matcher(text.replaceAll("[\\s\\p{C}]+", " "))
                .results()
                .map(MatchResult::group)
                .toList();
        return lines.subList(Math.max(0, lines.size() - TEXT_ROWS), lines.size());
    }
}
