package shoal.verticles.document.layout;

import java.text.Bidi;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A PDF holds Hebrew and Arabic as it is seen from the left, and a model reads it in the order of typing. */
final class RightToLeft {
    private static final Pattern CLUSTER = Pattern.compile("\\X");
    private static final Pattern CLOSES_FIRST = Pattern.compile("[^(\\[]*[)\\]].*[(\\[].*");
    private static final String BRACKETS = "()[]";

    private RightToLeft() {}

    static boolean occursIn(String text) {
        return text.codePoints().anyMatch(RightToLeft::isLetter);
    }

    static boolean prevailsIn(Stream<Span> spans) {
        return spans.flatMapToInt(span -> span.text.codePoints())
                        .filter(Character::isLetter)
                        .map(letter -> isLetter(letter) ? 1 : -1)
                        .sum()
                > 0;
    }

    private static boolean isLetter(int letter) {
        byte direction = Character.getDirectionality(letter);
        return direction == Character.DIRECTIONALITY_RIGHT_TO_LEFT
                || direction == Character.DIRECTIONALITY_RIGHT_TO_LEFT_ARABIC;
    }

    /** Turns either order into the other. */
    static String turned(String text, boolean prevails) {
        if (!occursIn(text)) {
            return text;
        }
        var bidi = new Bidi(text, prevails ? Bidi.DIRECTION_RIGHT_TO_LEFT : Bidi.DIRECTION_LEFT_TO_RIGHT);
        MatchResult[] clusters = CLUSTER.matcher(text).results().toArray(MatchResult[]::new);
        byte[] levels = new byte[clusters.length];
        for (int i = 0; i < clusters.length; i++) {
            levels[i] = (byte) bidi.getLevelAt(clusters[i].start());
        }
        Bidi.reorderVisually(levels, 0, clusters, 0, clusters.length);
        String turned = Stream.of(clusters).map(MatchResult::group).collect(Collectors.joining());
        // Some programs name a bracket by its shape, and others by its meaning.
        return CLOSES_FIRST.matcher(turned).matches()
                ? turned.codePoints()
                        .map(each -> BRACKETS.indexOf(each) < 0 ? each : BRACKETS.charAt(BRACKETS.indexOf(each) ^ 1))
                        .mapToObj(Character::toString)
                        .collect(Collectors.joining())
                : turned;
    }
}
