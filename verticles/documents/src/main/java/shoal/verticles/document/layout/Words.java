package shoal.verticles.document.layout;

import java.awt.geom.AffineTransform;
import java.awt.geom.Point2D;
import java.awt.geom.Rectangle2D;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Joins glyphs to words, and gives each word the baseline of the line that it is read in. */
final class Words {
    /** In ems. Kerning stays below it, and a squeezed space above. */
    static final double LEAST_SPACE = 0.13;

    /** TeX draws an accent as a glyph of its own, over its letter. */
    private static final String ACCENTS = "`´ˆ˜¯˘˙¨˚˝ˇ¸˛";

    private static final String COMBINING =
            "\u0300\u0301\u0302\u0303\u0304\u0306\u0307\u0308\u030a\u030b\u030c\u0327\u0328";

    private final List<Span> drawn = new ArrayList<>();
    private final NavigableMap<Double, List<Span>> byBaseline = new TreeMap<>();

    /** @param upright turns the page so that these glyphs run from left to right */
    Words(List<Sheet.Glyph> glyphs, AffineTransform upright) {
        Span last = null;
        int spaces = 0;
        double pen = 0;
        for (Sheet.Glyph glyph : glyphs) {
            Point2D at = upright.transform(new Point2D.Double(glyph.x(), glyph.y()), null);
            var next = new Span(
                    RightToLeft.turned(glyph.text(), true),
                    at.getX(),
                    at.getX() + glyph.width(),
                    at.getY(),
                    glyph.size(),
                    drawn.size());
            next.monospaced = glyph.monospaced();
            next.tag = glyph.tag();
            if (glyph.isBlank()) {
                if (last != null
                        && spaces == 0
                        && Math.abs(last.baseline - next.baseline) < last.size
                        && Math.abs(next.left - pen) < 0.3 * last.size) {
                    last.spacesAfter++;
                } else {
                    spaces++;
                }
            } else {
                if (last == null || spaces + last.spacesAfter > 0 || !extend(last, next)) {
                    next.spacesBefore = spaces;
                    if (last != null) {
                        last.endsLine = next.baseline > last.baseline + 0.8 * last.size;
                    }
                    drawn.add(next);
                    last = next;
                }
                spaces = 0;
            }
            pen = next.right;
        }
        drawn.removeIf(word -> !index(word));
        placeScriptsAndInitials();
    }

    private static boolean extend(Span word, Span glyph) {
        double gap = (glyph.left - word.right) / word.size;
        double rise = Math.abs(glyph.baseline - word.baseline) / word.size;
        if (rise < 0.6 && gap > -1 && gap < LEAST_SPACE) {
            int end = word.text.length() - 1;
            int before = gap < -0.2 ? ACCENTS.indexOf(word.text.charAt(end)) : -1;
            int behind = gap < -0.2 ? ACCENTS.indexOf(glyph.text) : -1;
            if (before >= 0) {
                word.text = word.text.substring(0, end) + glyph.text.replace('ı', 'i') + COMBINING.charAt(before);
                word.baseline = glyph.baseline;
                word.right = glyph.right;
                return true;
            } else if (behind >= 0 || Character.getType(glyph.text.codePointAt(0)) == Character.NON_SPACING_MARK) {
                word.text += behind >= 0 ? String.valueOf(COMBINING.charAt(behind)) : glyph.text;
                word.right = Math.max(word.right, glyph.right);
                return true;
            } else if (word.text.endsWith(glyph.text)
                    && rise < 0.1
                    && Math.abs(word.right - glyph.right) < 0.2 * glyph.width()) {
                return true; // Drawn twice, to look bold.
            }
        }
        boolean follows = rise < 0.08
                && gap > -0.3
                && gap < LEAST_SPACE
                && Objects.equals(word.tag, glyph.tag)
                && glyph.size > 0.6 * word.size
                && word.text.endsWith("_") == glyph.text.equals("_");
        if (follows) {
            word.append("", glyph);
            word.lastOrder = word.order;
        }
        return follows;
    }

    /** Returns false for a word that is there already, as its shadow is. */
    private boolean index(Span word) {
        double reach = 0.2 * word.size;
        return near(word.baseline - reach, word.baseline + reach)
                        .noneMatch(other -> Math.abs(other.left - word.left) < Math.min(reach, word.width() / 2)
                                && other.text.equals(word.text))
                && byBaseline
                        .computeIfAbsent(word.baseline, _ -> new ArrayList<>())
                        .add(word);
    }

    private Stream<Span> near(double top, double bottom) {
        return byBaseline.subMap(top, bottom).values().stream().flatMap(List::stream);
    }

    private void placeScriptsAndInitials() {
        for (int i = 0; i < drawn.size(); i++) {
            Span word = drawn.get(i);
            if (word.text.length() > 16) {
                continue;
            }
            Span base = near(word.baseline - 0.7 * word.size, word.baseline + word.size)
                    .filter(other -> isScript(word, other))
                    .findFirst()
                    .orElse(null);
            if (base != null) {
                while (i + 1 < drawn.size()
                        && drawn.get(i + 1).baseline == word.baseline
                        && drawn.get(i + 1).size == word.size
                        && word.gapTo(drawn.get(i + 1)) < 0.5 * word.size) {
                    word.append(word.spacesAfter > 0 ? " " : "", drawn.remove(i + 1));
                }
                word.text = word.baseline < base.baseline ? Notation.raised(word.text) : Notation.lowered(word.text);
                word.baseline = base.baseline;
            } else if (word.text.length() == 1 && Character.isUpperCase(word.text.charAt(0))) {
                // A drop cap belongs to the first of the lines beside it.
                near(word.baseline - 0.7 * word.size, word.baseline - 0.15 * word.size)
                        .filter(other -> 1.8 * other.size < word.size
                                && Math.abs(other.left - word.right) < other.size
                                && Character.isLowerCase(other.text.charAt(0)))
                        .findFirst()
                        .ifPresent(rest -> {
                            word.baseline = rest.baseline;
                            word.size = rest.size;
                            word.right = rest.left;
                            word.order = rest.order;
                        });
            }
        }
    }

    private static boolean isScript(Span word, Span base) {
        double rise = (base.baseline - word.baseline) / base.size;
        double gap = word.gapTo(base) / base.size;
        double scale = word.size / base.size;
        if (gap < -0.25 || scale < 0.45 || scale > 1 || !Objects.equals(word.tag, base.tag)) {
            return false;
        }
        return scale < 0.9
                ? gap < 0.3 && (rise > 0.15 && rise < 0.7 || rise < -0.07 && rise > -0.45)
                : gap < LEAST_SPACE && word.left > base.left && rise > 0.25 && rise < 0.6;
    }

    /** Marks what is struck out. Such a stroke begins and ends with words, which the lines of a chart do not. */
    void strike(Rules rules) {
        for (Span word : drawn) {
            if (rules.through(word)
                    .anyMatch(rule -> near(word.baseline - 1, word.baseline + 1)
                                    .anyMatch(other -> Math.abs(other.left - rule.getMinX()) < 0.4 * word.size)
                            && near(word.baseline - 1, word.baseline + 1)
                                    .anyMatch(other -> Math.abs(other.right - rule.getMaxX()) < 0.4 * word.size))) {
                word.text = Notation.struck(word.text);
            }
        }
    }

    /** Puts an entry on the baseline of the nearest word beside its box, or of the first such line beside a tall box. */
    void fillIn(Rectangle2D box, Sheet.Entry entry) {
        double size = Math.clamp(box.getHeight(), 4, 10);
        double middle = box.getMinY() + Math.min(box.getHeight() / 2, size);
        var word = new Span(
                entry.text(),
                box.getMinX(),
                box.getMinX() + Math.min(box.getWidth(), entry.text().length() * size / 2),
                middle + 0.3 * size,
                size,
                Span.FILLED_IN);
        Optional<Span> beside = near(box.getMinY(), box.getMaxY() + size)
                .filter(other -> other.middle() > box.getMinY() - 1
                        && other.middle() < box.getMaxY() + 1
                        && other.gapTo(word) > -size / 2)
                .min(Comparator.comparingDouble(other -> Math.abs(other.middle() - middle) + other.gapTo(word) / 20));
        word.baseline = beside.map(other -> other.baseline).orElse(word.baseline);
        if (beside.isEmpty() && !entry.label().isBlank()) {
            word.text = entry.label().replaceFirst("[:\\s]*$", ": ") + word.text;
        }
        word.text = RightToLeft.turned(word.text.strip().replaceAll("\\s+", " "), true);
        word.spacesBefore = 1;
        word.spacesAfter = 1;
        drawn.add(word);
    }

    List<Span> all() {
        return drawn;
    }
}
