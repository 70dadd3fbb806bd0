package shoal.codec.text.grammar;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** Parses a schema's pattern (ECMA-262). It refuses look-behind, back references, flags and Unicode properties. */
final class RegexParser {
    private static final int MAX_DEPTH = 50;

    private static final Pattern PLAIN_GROUP = Pattern.compile("\\?(:|P?<\\w+>)");
    private static final Pattern COUNTS = Pattern.compile("\\{([0-9]{1,5})(?:,([0-9]{0,5}))?}");

    private static final CodePoints DIGITS = CodePoints.of(List.of(new CodePoints.Range('0', '9')));
    private static final CodePoints WORD = CodePoints.of(List.of(
            new CodePoints.Range('0', '9'),
            new CodePoints.Range('a', 'z'),
            new CodePoints.Range('A', 'Z'),
            new CodePoints.Range('_', '_')));
    private static final CodePoints SPACE = CodePoints.of(IntStream.rangeClosed(0, 0xFEFF)
            .filter(c -> c >= '\t' && c <= '\r' || c == 0xFEFF || Character.isSpaceChar(c))
            .mapToObj(c -> new CodePoints.Range(c, c))
            .toList());
    private static final CodePoints NO_NEWLINE = CodePoints.of(List.of(
                    new CodePoints.Range('\n', '\n'),
                    new CodePoints.Range('\r', '\r'),
                    new CodePoints.Range(0x2028, 0x2029)))
            .complement();

    private final String pattern;
    private int at;
    private int depth;

    private RegexParser(String pattern) {
        this.pattern = pattern;
    }

    static Regex.Choice parse(String pattern) {
        if (pattern.length() > 10_000) {
            throw new MalformedException("a pattern has " + pattern.length() + " characters, allowed 0..10000");
        }
        var reader = new RegexParser(pattern);
        Regex.Choice result = reader.alternatives();
        if (reader.at < pattern.length()) {
            throw reader.wrong("an unexpected " + pattern.charAt(reader.at));
        }
        return result;
    }

    private Regex.Choice alternatives() {
        if (++depth > MAX_DEPTH) {
            throw wrong("groups nested deeper than " + MAX_DEPTH);
        }
        List<Regex.Sequence> options = new ArrayList<>();
        do {
            List<Regex> parts = new ArrayList<>();
            while (at < pattern.length() && !peek('|') && !peek(')')) {
                parts.add(repeated(atom()));
            }
            options.add(new Regex.Sequence(parts));
        } while (take("|"));
        depth--;
        return new Regex.Choice(options);
    }

    private boolean peek(char c) {
        return at < pattern.length() && pattern.charAt(at) == c;
    }

    private boolean take(String expected) {
        boolean found = pattern.startsWith(expected, at);
        at += found ? expected.length() : 0;
        return found;
    }

    private @Nullable Matcher take(Pattern expected) {
        Matcher found = expected.matcher(pattern).region(at, pattern.length());
        if (!found.lookingAt()) {
            return null;
        }
        at = found.end();
        return found;
    }

    private Regex atom() {
        int c = pattern.codePointAt(at);
        at += Character.charCount(c);
        return switch (c) {
            case '(' -> group();
            case '[' -> new Regex.Characters(characterSet());
            case '.' -> new Regex.Characters(NO_NEWLINE);
            case '\\' -> new Regex.Characters(escape());
            case '^' -> Regex.Anchor.START;
            case '$' -> Regex.Anchor.END;
            case '*', '+', '?', '{' -> throw wrong("a repetition of nothing");
            default -> new Regex.Characters(CodePoints.of(c));
        };
    }

    private Regex group() {
        boolean negated = take("?!");
        boolean looksAhead = negated || take("?=");
        if (!looksAhead && peek('?') && take(PLAIN_GROUP) == null) {
            throw wrong(pattern.startsWith("?<", at) ? "a look-behind" : "a group with flags");
        }
        Regex inner = alternatives();
        if (!take(")")) {
            throw wrong("a group without an end");
        }
        return looksAhead ? new Regex.LookAhead(inner, negated) : inner;
    }

    private Regex repeated(Regex atom) {
        int min = 0;
        int max = Regex.UNBOUNDED;
        if (take(COUNTS) instanceof Matcher counts) {
            min = Integer.parseInt(counts.group(1));
            String upper = Objects.requireNonNullElse(counts.group(2), counts.group(1));
            max = upper.isEmpty() ? Regex.UNBOUNDED : Integer.parseInt(upper);
            if (max != Regex.UNBOUNDED && max < min) {
                throw wrong("a repetition whose bounds are out of order");
            }
        } else if (peek('{')) {
            throw wrong("a { that begins no repetition");
        } else if (take("+")) {
            min = 1;
        } else if (take("?")) {
            max = 1;
        } else if (!take("*")) {
            return atom;
        }
        take("?"); // A lazy repetition matches the same texts.
        if (at < pattern.length() && "*+?{".indexOf(pattern.charAt(at)) >= 0) {
            throw wrong("a repetition of a repetition");
        }
        return new Regex.Repeat(atom, min, max);
    }

    private CodePoints characterSet() {
        boolean negated = peek('^');
        if (negated) {
            at++;
        }
        List<CodePoints.Range> ranges = new ArrayList<>();
        while (!peek(']')) {
            if (at >= pattern.length()) {
                throw wrong("a [ without an end");
            }
            CodePoints first = member();
            boolean single = first.ranges().size() == 1
                    && first.ranges().getFirst().first()
                            == first.ranges().getFirst().last();
            if (single && peek('-') && at + 1 < pattern.length() && pattern.charAt(at + 1) != ']') {
                at++;
                CodePoints last = member();
                int from = first.ranges().getFirst().first();
                int to = last.ranges().isEmpty() ? -1 : last.ranges().getFirst().first();
                if (last.ranges().size() != 1 || to < from) {
                    throw wrong("a range of characters that is none");
                }
                ranges.add(new CodePoints.Range(from, to));
            } else {
                ranges.addAll(first.ranges());
            }
        }
        at++;
        CodePoints set = CodePoints.of(ranges);
        return negated ? set.complement() : set;
    }

    private CodePoints member() {
        if (at >= pattern.length()) {
            throw wrong("a [ without an end");
        }
        int c = pattern.codePointAt(at);
        at += Character.charCount(c);
        return c == '\\' ? escape() : CodePoints.of(c);
    }

    private CodePoints escape() {
        if (at >= pattern.length()) {
            throw wrong("nothing behind a backslash");
        }
        char c = pattern.charAt(at++);
        return switch (c) {
            case 'd' -> DIGITS;
            case 'D' -> DIGITS.complement();
            case 'w' -> WORD;
            case 'W' -> WORD.complement();
            case 's' -> SPACE;
            case 'S' -> SPACE.complement();
            case 'n' -> CodePoints.of('\n');
            case 'r' -> CodePoints.of('\r');
            case 't' -> CodePoints.of('\t');
            case 'f' -> CodePoints.of('\f');
            case 'v' -> CodePoints.of(0x0B);
            case 'x' -> CodePoints.of(hex(2));
            case 'u' -> CodePoints.of(hex(4));
            default -> {
                if (c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z') {
                    throw wrong("\\" + c);
                }
                yield CodePoints.of(c);
            }
        };
    }

    private int hex(int digits) {
        if (at + digits > pattern.length()
                || !pattern.substring(at, at + digits).matches("[0-9a-fA-F]+")) {
            throw wrong("an escape without its hexadecimal digits");
        }
        int value = Integer.parseInt(pattern.substring(at, at + digits), 16);
        at += digits;
        return value;
    }

    private MalformedException wrong(String what) {
        return new MalformedException(
                "the JSON schema's pattern has " + what + " near character " + at + ", which a grammar can't say");
    }
}
