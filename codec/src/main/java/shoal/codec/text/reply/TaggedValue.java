package shoal.codec.text.reply;

import java.util.Locale;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Finds the end of a value between tags. Such a value has no escapes, so markup inside it is either quoted or the remains of
 * a damaged call. Pairs that it quotes whole are part of it. A missing closing tag is supplied before a parameter that the
 * tool still lacks and before the call's end, unless the value holds other markup. The rest is a matter of {@link Doubt}.
 */
final class TaggedValue {
    enum Doubt {
        NONE,
        /** The closing tag was missing and has been supplied. */
        REPAIRED,
        /** A closing tag closes nothing: it is quoted, or a pair after it has lost its opening and now lies in this value. */
        STRAY_CLOSE,
        /** A piece of a tag, or white space, may or may not belong to the value. */
        DAMAGED
    }

    private static final Pattern CLOSED_ELEMENT = Pattern.compile("\\s*</([\\w:]+)>");
    private static final Pattern LAST_TAG = Pattern.compile("</([^<>\\s]{1,128})>?\\z");

    private final KeyValueArgumentPatterns syntax;
    private final KeyValueArgumentPatterns.Variant variant;
    private final String key;
    private final Predicate<String> isExpected;
    private final StringBuilder text = new StringBuilder();

    /** Opens an XML element that the value's own closing tag would close, such as {@code <parameter>}. */
    private final @Nullable Pattern element;

    private int openPairs;
    private int openElements;
    private boolean holdsMarkup;
    private boolean quotes;
    private Doubt doubt = Doubt.NONE;

    /** @param isExpected tells whether the tool has a parameter that the call has not given yet */
    TaggedValue(
            KeyValueArgumentPatterns syntax,
            KeyValueArgumentPatterns.Variant variant,
            String key,
            Predicate<String> isExpected) {
        this.syntax = syntax;
        this.variant = variant;
        this.key = key;
        this.isExpected = isExpected;
        Matcher close = CLOSED_ELEMENT.matcher(variant.form().close().text());
        element = close.matches() ? Pattern.compile("<" + close.group(1) + "[ >]") : null;
    }

    /** What is certain to be a part of the value so far. */
    CharSequence text() {
        return text;
    }

    Doubt doubt() {
        return doubt;
    }

    /** Consumes what it can, and returns true after the value's end. */
    boolean read(LookaheadBuffer in) {
        while (in.ready()) {
            if (openPairs == 0 && variant.closes(in)) {
                if (variant.guarded() && !quotes && bordersOnATag()) {
                    doubt = Doubt.DAMAGED;
                }
                return true;
            }
            if (variant.guarded() && !holdsMarkup && endsUnclosed(in)) {
                doubt = endsInAFragment() ? Doubt.DAMAGED : Doubt.REPAIRED;
                return true;
            }
            if (!variant.guarded() && in.at(syntax.nextCall)) {
                doubt = Doubt.DAMAGED;
            }
            if (!(variant.guarded() && takesMarkup(in)) && in.ready()) {
                text.append(in.next());
            }
        }
        return false;
    }

    private boolean endsUnclosed(LookaheadBuffer in) {
        return in.at(syntax.lastTail) || in.at(syntax.taggedOpen) && isExpected.test(in.captured());
    }

    private boolean takesMarkup(LookaheadBuffer in) {
        if (in.at(variant.doubledClose()) && openPairs + openElements == 0) {
            doubt = doubt == Doubt.NONE ? Doubt.STRAY_CLOSE : doubt;
            return in.take(variant.close());
        }
        if (in.take(syntax.taggedOpen)) {
            openPairs++;
            doubt = isQuotationMark() ? Doubt.DAMAGED : doubt;
            quotes = true;
        } else if (in.take(variant.close())) {
            closed(in.taken());
        } else if (element != null && in.take(element)) {
            openElements++;
            quotes = true;
        } else if (!in.take(syntax.markup)) {
            holdsMarkup |= in.at(syntax.bareOpen) && isExpected.test(in.captured());
            return false;
        }
        holdsMarkup = true;
        text.append(in.taken());
        return true;
    }

    private void closed(String written) {
        if (openPairs > 0) {
            openPairs--;
        } else if (openElements > 0) {
            openElements--;
        } else if (closeText().contains(Marker.KEY) || isQuotationMark()) {
            // The tag names another key, or is a quotation mark that may open another call's value.
            doubt = Doubt.DAMAGED;
        } else if (written.startsWith(closeText())) {
            // A tag that is laid out otherwise than the template's is taken as quoted.
            doubt = Doubt.STRAY_CLOSE;
        }
    }

    /** One tag that both opens and closes cannot nest. */
    private boolean isQuotationMark() {
        return variant.form().open().text().endsWith(closeText());
    }

    private String closeText() {
        return variant.form().close().text();
    }

    /** A tag that was written twice stands at an edge of the value. */
    private boolean bordersOnATag() {
        String value =
                text.toString().strip().replaceAll("\\A](?=<)|(?<=>)\\[\\z", ""); // MiniMax's tag is in brackets.
        return syntax.pairTags.stream().anyMatch(tag -> value.startsWith(tag) || value.endsWith(tag))
                || closeText().contains(Marker.KEY) && hasUnpairedTag(value, key);
    }

    /** For forms whose tags are the keys. */
    static boolean hasUnpairedTag(String value, String key) {
        return value.startsWith("<" + key + ">") != value.endsWith("</" + key + ">");
    }

    /** Whether the closing tag may be cut or misspelt, and not missing. */
    private boolean endsInAFragment() {
        String value = text.toString();
        String close = closeText().strip().replace(Marker.KEY, key);
        Matcher tag = LAST_TAG.matcher(value).region(Math.max(0, value.length() - 132), value.length());
        return !value.equals(value.stripTrailing())
                || IntStream.range(1, close.length())
                        .anyMatch(cut -> value.endsWith(close.substring(0, cut))
                                || cut < close.length() - 1 && value.endsWith(close.substring(cut)))
                || tag.find() && (tag.group(1).equals(key) || resembles(tag.group(1), close));
    }

    private static boolean resembles(String name, String close) {
        return name.length() > 2
                && close.toLowerCase(Locale.ROOT).contains(name.substring(0, 3).toLowerCase(Locale.ROOT));
    }
}
