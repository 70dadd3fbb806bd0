package shoal.engine.convert;

import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.text.TokenizerRules.AddedToken;

/** The tokens of a model, one for each row of its embedding matrix. Rows that no token claims become padding. */
final class TokenTable {
    // The values of tokenizer.ggml.token_type, which are also SentencePiece's.
    static final int NORMAL = 1;
    static final int UNKNOWN = 2;
    static final int CONTROL = 3;
    static final int USER_DEFINED = 4;
    static final int UNUSED = 5;
    static final int BYTE = 6;

    /** The score of a token that no merge makes. */
    static final float LOWEST_SCORE = -1e9f;

    /** Publishers often leave such markers without the special flag; llama.cpp's converter also makes them control tokens. */
    private static final Pattern MARKER = Pattern.compile("<\\|.*\\|>|<｜.*｜>|<unused[0-9]+>");

    private final @Nullable String[] texts;
    private final int[] types;
    private final Map<String, Integer> ids = new HashMap<>();
    private final Map<Integer, AddedToken> added = new TreeMap<>();

    TokenTable(int size) {
        texts = new @Nullable String[size];
        types = new int[size];
        Arrays.fill(types, UNUSED);
    }

    int size() {
        return texts.length;
    }

    /** Returns -1 if there is no such token. */
    int id(String text) {
        return ids.getOrDefault(text, -1);
    }

    /** Sets a token of the base vocabulary. */
    void put(int id, String text, int type) {
        if (id >= size()) {
            throw new MalformedException("the tokenizer has the token id " + id + ", and vocab_size in config.json is "
                    + size() + ". Use the tokenizer files of this model.");
        }
        if (texts[id] != null) {
            throw new MalformedException(
                    "the tokenizer gives the id " + id + " to two tokens." + HfFileSelector.USE_GGUF);
        }
        set(id, text, type);
    }

    /** Sets an added token from its entry in tokenizer.json or tokenizer_config.json. */
    void add(int id, JsonValue entry) {
        boolean special = entry.get("special").flag(false);
        int flags = (entry.get("lstrip").flag(false) ? AddedToken.LSTRIP : 0)
                | (entry.get("rstrip").flag(false) ? AddedToken.RSTRIP : 0)
                | (entry.get("single_word").flag(false) ? AddedToken.SINGLE_WORD : 0)
                | (entry.get("normalized").flag(!special) ? AddedToken.NORMALIZED : 0);
        add(id, entry.get("content").text(), special, flags);
    }

    /** The first file that adds an id decides. A token without an embedding is left out, as Gemma 3 1B's image token is. */
    void add(int id, String text, boolean special, int flags) {
        if (text.length() > AddedToken.MAX_LENGTH) {
            throw new MalformedException("added token " + id + " has " + text.length() + " characters, the limit is "
                    + AddedToken.MAX_LENGTH + "." + HfFileSelector.USE_GGUF);
        }
        if (id >= size() || text.isEmpty() || added.containsKey(id)) {
            return;
        }
        added.put(id, new AddedToken(id, flags));
        if (special || MARKER.matcher(text).matches()) {
            set(id, text, CONTROL);
        } else {
            // Gemma's runs of U+2581 must decode as spaces, which only normal tokens do.
            set(id, text, text.contains("▁") ? NORMAL : USER_DEFINED);
        }
    }

    private void set(int id, String text, int type) {
        texts[id] = text;
        types[id] = type;
        ids.put(text, id);
    }

    List<AddedToken> added() {
        return List.copyOf(added.values());
    }

    void writeTo(Map<String, MetadataValue> keys) {
        List<String> padded = IntStream.range(0, size())
                .mapToObj(id -> Objects.requireNonNullElseGet(texts[id], () -> "[PAD" + id + "]"))
                .toList();
        keys.put("tokenizer.ggml.tokens", MetadataValue.Array.ofTexts(padded));
        keys.put("tokenizer.ggml.token_type", MetadataValue.Array.ofInts(types));
    }
}
