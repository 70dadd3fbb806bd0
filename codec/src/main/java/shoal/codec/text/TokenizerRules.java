package shoal.codec.text;

import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.MetadataValue;

/**
 * The rules of a publisher's tokenizer.json that the standard GGUF keys cannot express. A converted file holds them under
 * {@code tokenizer.shoal.*}; other readers ignore these keys.
 *
 * @param nfc text is brought to Unicode normal form C
 * @param ignoreMerges a word that is a token is taken whole (byte-level BPE only)
 */
public record TokenizerRules(boolean nfc, boolean ignoreMerges, Spaces spaces, List<AddedToken> added) {
    /** The ids that end a generation. Where a file lists them, no token's type is guessed from its text. */
    public static final String EOS_IDS = "tokenizer.shoal.eos_token_ids";

    /** The merges of a SentencePiece-style vocabulary in order of rank, two token ids each. They take the place of the scores. */
    public static final String MERGES = "tokenizer.shoal.merges";

    /** WordPiece takes a word of more characters as unknown. A file with this key is also normalised as its publisher does it. */
    public static final String MAX_WORD_LENGTH = "tokenizer.shoal.max_word_length";

    private static final String NFC = "tokenizer.shoal.nfc";
    private static final String IGNORE_MERGES = "tokenizer.shoal.ignore_merges";
    private static final String SPACES = "tokenizer.shoal.spaces";
    private static final String ADDED_IDS = "tokenizer.shoal.added_token_ids";
    private static final String ADDED_FLAGS = "tokenizer.shoal.added_token_flags";

    /** How spaces become U+2581, and where an extra one is put in front. Files store the names. */
    public enum Spaces {
        /** Spaces stay as they are (byte-level BPE). */
        KEEP,
        /** The normalizer replaces them (Gemma). */
        REPLACE,
        /** The normalizer also prefixes every run of text between added tokens (Llama 2). */
        PREPEND,
        /** The pre-tokenizer replaces them. */
        METASPACE_NEVER,
        /** The pre-tokenizer also prefixes the start of the text, unless a space is there (Mistral). */
        METASPACE_FIRST,
        /** The pre-tokenizer also prefixes every run that starts with no space. */
        METASPACE_ALWAYS
    }

    /** A token that is matched in the text before BPE runs. The flags have their meaning in tokenizer.json. */
    public record AddedToken(int id, int flags) {
        public static final int LSTRIP = 1;
        public static final int RSTRIP = 2;
        public static final int SINGLE_WORD = 4;
        public static final int NORMALIZED = 8;

        /** The most characters of one token; it bounds the work of matching at each position. */
        public static final int MAX_LENGTH = 1_024;

        boolean has(int flag) {
            return (flags & flag) != 0;
        }
    }

    public void writeTo(Map<String, MetadataValue> keys) {
        keys.put(NFC, new MetadataValue.Bool(nfc));
        keys.put(IGNORE_MERGES, new MetadataValue.Bool(ignoreMerges));
        keys.put(SPACES, new MetadataValue.Text(spaces.name()));
        keys.put(
                ADDED_IDS,
                MetadataValue.Array.ofInts(
                        added.stream().mapToInt(AddedToken::id).toArray()));
        keys.put(
                ADDED_FLAGS,
                MetadataValue.Array.ofInts(
                        added.stream().mapToInt(AddedToken::flags).toArray()));
    }

    /** Returns null for a file that has the standard keys only. */
    static @Nullable TokenizerRules read(Gguf header) {
        String name = header.text(SPACES);
        if (name == null) {
            return null;
        }
        Spaces spaces = Arrays.stream(Spaces.values())
                .filter(each -> each.name().equals(name))
                .findFirst()
                .orElseThrow(() -> new MalformedException(
                        SPACES + " is " + name + ", allowed are " + Arrays.toString(Spaces.values())));
        int[] ids = tokenIds(header, ADDED_IDS);
        int[] flags = header.ints(ADDED_FLAGS);
        if (ids == null || flags == null || ids.length != flags.length) {
            throw new MalformedException(ADDED_IDS + " and " + ADDED_FLAGS + " must be lists of the same length");
        }
        return new TokenizerRules(
                header.booleanValue(NFC, false),
                header.booleanValue(IGNORE_MERGES, false),
                spaces,
                IntStream.range(0, ids.length)
                        .mapToObj(i -> new AddedToken(ids[i], flags[i]))
                        .toList());
    }

    /** Reads a list of ids and checks that the vocabulary has each of them. */
    static int @Nullable [] tokenIds(Gguf header, String key) {
        int[] ids = header.ints(key);
        MetadataValue.Array tokens = header.array("tokenizer.ggml.tokens");
        if (ids != null && tokens != null) {
            for (int id : ids) {
                if (id < 0 || id >= tokens.size()) {
                    throw new MalformedException(key + " has the id " + id + ", allowed 0.." + (tokens.size() - 1));
                }
            }
        }
        return ids;
    }
}
