package shoal.codec.text;

import java.text.Normalizer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.text.TokenizerRules.AddedToken;
import shoal.codec.text.Vocabulary.Fragment;

/**
 * Prepares a text for BPE in the steps of Hugging Face's tokenizers library: it cuts out the added tokens that match raw text,
 * normalises the rest, cuts out the added tokens that match normalised text, and marks spaces.
 */
final class AddedTokenSplitter {
    private static final Pattern WORD = Pattern.compile("\\w", Pattern.UNICODE_CHARACTER_CLASS);

    /** The JDK sorts a run of combining marks in quadratic time, so longer runs than any script has are normalised in pieces. */
    private static final int MAX_MARKS = 256;

    private final TokenizerRules rules;
    private final Vocabulary.Kind[] kinds;
    private final Trie raw = new Trie();
    private final Trie normalised = new Trie();

    private static final class Trie {
        final Map<Character, Trie> children = new HashMap<>();

        @Nullable AddedToken token;

        int length;

        void add(String text, AddedToken added) {
            Trie node = this;
            for (int i = 0; i < text.length(); i++) {
                node = node.children.computeIfAbsent(text.charAt(i), _ -> new Trie());
            }
            node.token = added;
            node.length = text.length();
        }

        /** The node of the longest token that starts at the index; the root if none does. */
        Trie longest(String text, int start) {
            Trie found = this;
            Trie node = this;
            for (int i = start; i < text.length(); i++) {
                node = node.children.get(text.charAt(i));
                if (node == null) {
                    break;
                }
                found = node.token == null ? found : node;
            }
            return found;
        }
    }

    AddedTokenSplitter(TokenizerRules rules, String[] texts, Vocabulary.Kind[] kinds) {
        this.rules = rules;
        this.kinds = kinds;
        for (AddedToken token : rules.added()) {
            String text = texts[token.id()];
            if (text.isEmpty() || text.length() > AddedToken.MAX_LENGTH) {
                throw new MalformedException("added token " + token.id() + " has " + text.length()
                        + " characters, allowed 1.." + AddedToken.MAX_LENGTH);
            }
            if (token.has(AddedToken.NORMALIZED)) {
                normalised.add(normalise(text), token);
            } else {
                raw.add(text, token);
            }
        }
    }

    /** Without parseSpecial, control tokens stay text. */
    List<Fragment> split(String text, boolean parseSpecial) {
        List<Fragment> fragments = new ArrayList<>();
        Consumer<String> plain = run -> fragments.add(new Fragment.Text(markSpaces(run, fragments.isEmpty())));
        cut(text, raw, parseSpecial, fragments, run -> cut(normalise(run), normalised, parseSpecial, fragments, plain));
        return fragments;
    }

    /** Adds the leftmost-longest matches to the fragments, and passes on the runs of text between them in order. */
    private void cut(
            String text, Trie tokens, boolean parseSpecial, List<Fragment> fragments, Consumer<String> between) {
        int done = 0;
        int at = 0;
        while (at < text.length()) {
            int start = at;
            Trie match = tokens.longest(text, start);
            AddedToken token = match.token;
            at += Math.max(1, match.length);
            if (token == null
                    || (!parseSpecial && isControl(token))
                    || (token.has(AddedToken.SINGLE_WORD) && touchesWord(text, start, at))) {
                continue;
            }
            while (token.has(AddedToken.LSTRIP) && start > done && isWhiteSpace(text.charAt(start - 1))) {
                start--;
            }
            if (start > done) {
                between.accept(text.substring(done, start));
            }
            fragments.add(new Fragment.Token(token.id()));
            done = token.has(AddedToken.RSTRIP) ? skipWhiteSpace(text, Math.max(done, at)) : at;
        }
        if (done < text.length()) {
            between.accept(text.substring(done));
        }
    }

    private boolean isControl(AddedToken token) {
        Vocabulary.Kind kind = kinds[token.id()];
        return kind == Vocabulary.Kind.CONTROL || kind == Vocabulary.Kind.UNKNOWN;
    }

    private String normalise(String text) {
        String composed = rules.nfc() ? compose(text) : text;
        return switch (rules.spaces()) {
            case REPLACE -> composed.replace(' ', '▁');
            case PREPEND -> '▁' + composed.replace(' ', '▁');
            case KEEP, METASPACE_NEVER, METASPACE_FIRST, METASPACE_ALWAYS -> composed;
        };
    }

    private String markSpaces(String run, boolean first) {
        return switch (rules.spaces()) {
            case KEEP, REPLACE, PREPEND -> run;
            case METASPACE_NEVER -> metaspace(run, false);
            case METASPACE_FIRST -> metaspace(run, first);
            case METASPACE_ALWAYS -> metaspace(run, true);
        };
    }

    private static String metaspace(String run, boolean prefix) {
        String marked = run.replace(' ', '▁');
        return prefix && !marked.startsWith("▁") ? '▁' + marked : marked;
    }

    private static String compose(String text) {
        var composed = new StringBuilder(text.length());
        int from = 0;
        int marks = 0;
        for (int at = 0; at < text.length(); at = text.offsetByCodePoints(at, 1)) {
            int type = Character.getType(text.codePointAt(at));
            marks = type == Character.NON_SPACING_MARK || type == Character.COMBINING_SPACING_MARK ? marks + 1 : 0;
            if (marks > MAX_MARKS) {
                composed.append(Normalizer.normalize(text.substring(from, at), Normalizer.Form.NFC));
                from = at;
                marks = 1;
            }
        }
        return composed.append(Normalizer.normalize(text.substring(from), Normalizer.Form.NFC))
                .toString();
    }

    private static boolean touchesWord(String text, int start, int end) {
        return (start > 0 && isWord(text.codePointBefore(start)))
                || (end < text.length() && isWord(text.codePointAt(end)));
    }

    private static boolean isWord(int codePoint) {
        return WORD.matcher(Character.toString(codePoint)).matches();
    }

    private static int skipWhiteSpace(String text, int from) {
        int at = from;
        while (at < text.length() && isWhiteSpace(text.charAt(at))) {
            at++;
        }
        return at;
    }

    /** Unicode's White_Space property, which {@link Character#isWhitespace} is not. */
    private static boolean isWhiteSpace(char c) {
        return Character.isSpaceChar(c) || (c >= '\t' && c <= '\r') || c == 0x85;
    }
}
