package shoal.codec.text;

import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.stream.IntStream;
import shoal.codec.text.Vocabulary.Fragment;
import shoal.codec.text.jinja.TemplateException;

/** The tokens that only a chat template may write: control tokens, and the added tokens with which it separates turns. */
final class ReservedTokens {
    private static final String THIRD = "probeGamma";

    private final Vocabulary vocabulary;
    private final BitSet ids = new BitSet();
    private final TreeSet<String> texts = new TreeSet<>();
    private final BitSet firstCharacters = new BitSet();
    private int longest;

    ReservedTokens(Vocabulary vocabulary, ChatTemplate template) {
        this.vocabulary = vocabulary;
        IntStream.range(0, vocabulary.size()).filter(vocabulary::isControl).forEach(this::add);
        addTurnMarkers(template);
    }

    /**
     * Some files type their turn markers as user-defined. Of the tokens before an answer only the first is taken, because tags such as
     * {@code <think>} follow it, and prompts mention those on purpose.
     */
    private void addTurnMarkers(ChatTemplate template) {
        String prompt;
        try {
            prompt = template.prompt(
                    List.of(
                            ChatTemplateProbe.message("user", ChatTemplateProbe.FIRST),
                            ChatTemplateProbe.message("assistant", ChatTemplateProbe.SECOND),
                            ChatTemplateProbe.message("user", THIRD)),
                    null,
                    Map.of());
        } catch (TemplateException needsOtherInput) {
            return;
        }
        int question = prompt.indexOf(ChatTemplateProbe.FIRST);
        int answer = prompt.indexOf(ChatTemplateProbe.SECOND, question);
        int next = prompt.indexOf(THIRD, answer);
        if (question >= 0 && answer >= 0 && next >= 0) {
            markers(prompt.substring(question, answer)).limit(1).forEach(this::add);
            markers(prompt.substring(answer, next)).forEach(this::add);
        }
    }

    private IntStream markers(String text) {
        return tokens(vocabulary.split(text, true)).filter(this::canBeSpelled);
    }

    /** A single character or white space has no other spelling than its token. */
    private boolean canBeSpelled(int id) {
        String text = vocabulary.text(id);
        return text.codePointCount(0, text.length()) > 1
                && !text.replace('▁', ' ').isBlank();
    }

    private void add(int id) {
        if (canBeSpelled(id)) {
            String text = vocabulary.text(id);
            ids.set(id);
            texts.add(text);
            firstCharacters.set(text.charAt(0));
            longest = Math.max(longest, text.length());
        }
    }

    boolean contains(int id) {
        return ids.get(id);
    }

    /** Whether the text of one of them begins at the index. */
    boolean beginsAt(String text, int index) {
        if (!firstCharacters.get(text.charAt(index))) {
            return false;
        }
        for (int end = index + 2; end <= Math.min(text.length(), index + longest); end++) {
            String start = text.substring(index, end);
            if (!anyStartsWith(start)) {
                return false;
            }
            if (texts.contains(start)) {
                return true;
            }
        }
        return false;
    }

    boolean anyStartsWith(String start) {
        String next = texts.ceiling(start);
        return next != null && next.startsWith(start);
    }

    /** Those among the fragments, in order. */
    int[] in(List<Fragment> fragments) {
        return tokens(fragments).filter(this::contains).toArray();
    }

    private static IntStream tokens(List<Fragment> fragments) {
        return fragments.stream()
                .mapToInt(fragment -> fragment instanceof Fragment.Token(int id) ? id : -1)
                .filter(id -> id >= 0);
    }
}
