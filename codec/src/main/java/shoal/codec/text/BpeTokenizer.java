package shoal.codec.text;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.Vocabulary.Fragment;

/**
 * GPT-2's byte-level BPE: a text is cut into words ({@link PreTokenizer}), a word into bytes, each written as one
 * printable character, and neighbours are joined in the order of the merges, leftmost first among equals. Decoding is
 * lossless if the vocabulary has all 256 bytes.
 */
final class BpeTokenizer implements FragmentTokenizer {
    /** The character that stands for each byte: itself where it prints, else one from U+0100 on (GPT-2's encoder.py). */
    private static final char[] CHARACTER_OF_BYTE = new char[256];

    private static final Map<Character, Byte> BYTE_OF_CHARACTER = new HashMap<>();

    static {
        char next = 0x100;
        for (int value = 0; value < 256; value++) {
            boolean prints = value >= '!' && value <= '~' || value >= 0xa1 && value <= 0xac || value >= 0xae;
            CHARACTER_OF_BYTE[value] = prints ? (char) value : next++;
            BYTE_OF_CHARACTER.put(CHARACTER_OF_BYTE[value], (byte) value);
        }
    }

    private final Vocabulary vocabulary;
    private final PreTokenizer words;
    private final int[] pieceOfByte = new int[256];
    private final BpeMerges merges;
    /** SmolLM2 has no token for some bytes. tokenizer.json merges across them; llama.cpp drops them after merging. */
    private final boolean dropsUnknownBytesFirst;

    BpeTokenizer(Vocabulary vocabulary, PreTokenizer words, String[] mergeLines) {
        this.vocabulary = vocabulary;
        this.words = words;
        merges = new BpeMerges(vocabulary, mergeLines);
        Arrays.setAll(pieceOfByte, value -> merges.piece(String.valueOf(CHARACTER_OF_BYTE[value])));
        dropsUnknownBytesFirst =
                vocabulary.hasRules() && Arrays.stream(pieceOfByte).anyMatch(piece -> piece >= vocabulary.size());
    }

    @Override
    public Vocabulary vocabulary() {
        return vocabulary;
    }

    @Override
    public void encode(List<Fragment> fragments, IntPredicate reserved, TokenIdList ids) {
        for (Fragment fragment : fragments) {
            switch (fragment) {
                case Fragment.Token(int id) -> ids.add(id);
                case Fragment.Text(String stretch) -> {
                    for (String word : words.split(stretch)) {
                        encodeWord(word.getBytes(StandardCharsets.UTF_8), reserved, ids);
                    }
                }
            }
        }
    }

    private void encodeWord(byte[] word, IntPredicate reserved, TokenIdList ids) {
        if (words.wholeWords()) {
            Integer whole = vocabulary.id(characters(word));
            if (whole != null && !reserved.test(whole)) {
                ids.add(whole);
                return;
            }
        }
        byte[] bytes = dropsUnknownBytesFirst ? knownBytes(word) : word;
        int count = bytes.length;
        int[] pieces = new int[count];
        Arrays.setAll(pieces, i -> pieceOfByte[bytes[i] & 0xff]);
        int[] next = merges.join(pieces);
        for (int i = count == 0 ? -1 : 0; i >= 0; i = next[i]) {
            if (pieces[i] < vocabulary.size() && !reserved.test(pieces[i])) {
                ids.add(pieces[i]);
            } else {
                // A reserved or merge-only piece falls back to its bytes.
                // As in llama.cpp, a byte without a token is lost.
                int end = next[i] < 0 ? count : next[i];
                for (int j = i; j < end; j++) {
                    int one = pieceOfByte[bytes[j] & 0xff];
                    ids.add(one < vocabulary.size() ? one : -1);
                }
            }
        }
    }

    private byte[] knownBytes(byte[] word) {
        byte[] known = new byte[word.length];
        int count = 0;
        for (byte value : word) {
            if (pieceOfByte[value & 0xff] < vocabulary.size()) {
                known[count++] = value;
            }
        }
        return Arrays.copyOf(known, count);
    }

    private static String characters(byte[] bytes) {
        char[] characters = new char[bytes.length];
        for (int i = 0; i < bytes.length; i++) {
            characters[i] = CHARACTER_OF_BYTE[bytes[i] & 0xff];
        }
        return new String(characters);
    }

    @Override
    public byte[] bytes(int token, boolean special) {
        String text = vocabulary.checkedText(token);
        return switch (vocabulary.kind(token)) {
            case CONTROL, UNKNOWN -> special ? text.getBytes(StandardCharsets.UTF_8) : new byte[0];
            case USER_DEFINED -> text.getBytes(StandardCharsets.UTF_8);
            case NORMAL, UNUSED, BYTE -> decoded(text);
        };
    }

    private static byte[] decoded(String text) {
        byte[] bytes = new byte[text.length()];
        for (int i = 0; i < bytes.length; i++) {
            @Nullable Byte value = BYTE_OF_CHARACTER.get(text.charAt(i));
            if (value == null) {
                return text.getBytes(StandardCharsets.UTF_8); // not written in bytes
            }
            bytes[i] = value;
        }
        return bytes;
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
