package shoal.codec.text;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.function.IntPredicate;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/** Byte-pair encoding that starts from characters, as Gemma 4 has it. An unknown character becomes the tokens of its bytes. */
final class CharacterPairTokenizer implements FragmentTokenizer {
    private static final HexFormat HEX = HexFormat.of().withUpperCase();
    private static final Pattern BYTE = Pattern.compile("<0x\\p{XDigit}{2}>");

    private final Vocabulary vocabulary;
    private final PreTokenizer words;
    private final BpeMerges merges;
    private final Function<String, List<String>> segments;

    CharacterPairTokenizer(
            Vocabulary vocabulary, PreTokenizer words, BpeMerges merges, Function<String, List<String>> segments) {
        this.vocabulary = vocabulary;
        this.words = words;
        this.merges = merges;
        this.segments = segments;
    }

    @Override
    public Vocabulary vocabulary() {
        return vocabulary;
    }

    @Override
    public void encode(List<Vocabulary.Fragment> fragments, IntPredicate reserved, TokenIdList ids) {
        for (Vocabulary.Fragment fragment : fragments) {
            switch (fragment) {
                case Vocabulary.Fragment.Token(int id) -> ids.add(id);
                case Vocabulary.Fragment.Text(String text) ->
                    segments.apply(text.replace(' ', space())).forEach(word -> encodeWord(word, reserved, ids));
            }
        }
    }

    private char space() {
        return words.alphabet() == PreTokenizer.Alphabet.CHARACTERS ? ' ' : '▁';
    }

    private void encodeWord(String word, IntPredicate reserved, TokenIdList ids) {
        Integer whole =
                words.alphabet() == PreTokenizer.Alphabet.GEMMA && word.startsWith("\n") ? vocabulary.id(word) : null;
        if (whole != null && !reserved.test(whole)) {
            ids.add(whole);
            return;
        }
        int[] characters = word.codePoints().toArray();
        int[] pieces = IntStream.of(characters)
                .map(each -> merges.find(Character.toString(each)))
                .toArray();
        int[] next = merges.join(pieces);
        for (int i = 0; i >= 0; i = next[i]) {
            if (pieces[i] < vocabulary.size() && !reserved.test(pieces[i])) {
                ids.add(pieces[i]);
                continue;
            }
            int end = next[i] < 0 ? pieces.length : next[i];
            for (byte value : new String(characters, i, end - i).getBytes(StandardCharsets.UTF_8)) {
                Integer id = vocabulary.id("<0x" + HEX.toHexDigits(value) + ">");
                ids.add(id == null ? -1 : id);
            }
        }
    }

    @Override
    public byte[] bytes(int token, boolean special) {
        String text = vocabulary.checkedText(token);
        return switch (vocabulary.kind(token)) {
            case CONTROL, UNKNOWN -> special ? text.getBytes(StandardCharsets.UTF_8) : new byte[0];
            case USER_DEFINED -> text.getBytes(StandardCharsets.UTF_8);
            case NORMAL, UNUSED, BYTE ->
                BYTE.matcher(text).matches()
                        ? HEX.parseHex(text, 3, 5)
                        : text.replace(space(), ' ').getBytes(StandardCharsets.UTF_8);
        };
    }

    @Override
    public int size() {
        return vocabulary.size();
    }

    @Override
    public Set<Integer> endOfGeneration() {
        return vocabulary.endOfGeneration();
    }

    @Override
    public Set<Integer> suppressed() {
        return vocabulary.suppressed();
    }

    @Override
    public int beginOfText() {
        return vocabulary.beginOfText();
    }
}
