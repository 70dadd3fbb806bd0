package shoal.engine.convert;

import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.text.TokenizerRules;

/** Makes the GGUF keys {@code tokenizer.*} of a BERT checkpoint, from tokenizer.json or vocab.txt. */
final class WordPieceConverter {
    private static final String CONTINUATION = "##";
    private static final int USUAL_WORD_LENGTH = 100;

    /** GGUF's name for each special token, by its name in transformers. "seperator" is llama.cpp's spelling. */
    private static final Map<String, String> ROLES =
            new TreeMap<>(Map.of("cls", "bos", "sep", "seperator", "unk", "unknown", "pad", "padding", "mask", "mask"));

    private final HfCheckpointFolder folder;
    private final JsonValue tokenizer;
    private final JsonValue settings;
    private final TokenTable tokens;

    WordPieceConverter(HfCheckpointFolder folder, int vocabulary) throws IOException {
        this.folder = folder;
        tokenizer = folder.json(HfFileSelector.TOKENIZER_JSON);
        settings = folder.json(HfFileSelector.TOKENIZER_CONFIG);
        tokens = new TokenTable(vocabulary);
    }

    void writeTo(Map<String, MetadataValue> keys) throws IOException {
        if (tokenizer.isPresent()) {
            readTokenizerJson();
        } else if (folder.has(HfFileSelector.WORD_PIECES)) {
            readVocabTxt();
        } else {
            throw new MalformedException(
                    "there is no tokenizer.json and no vocab.txt. Copy the tokenizer files from the model or its base model.");
        }
        keys.put("tokenizer.ggml.model", new MetadataValue.Text("bert"));
        ROLES.forEach((role, key) ->
                keys.put("tokenizer.ggml." + key + "_token_id", new MetadataValue.UInt32(special(role))));
        tokens.writeTo(keys);
        writeNormalizer(keys);
    }

    private void readTokenizerJson() {
        JsonValue model = tokenizer.get("model");
        if (!model.get("continuing_subword_prefix").text("").equals(CONTINUATION)
                || !model.get("type").text("WordPiece").equals("WordPiece")) {
            throw new MalformedException("this BERT model has a "
                    + JsonValue.shorten(model.get("type").text("custom"))
                    + " tokenizer, and Shoal runs BERT only with WordPiece. Use another model.");
        }
        requireType(tokenizer.get("normalizer"), "BertNormalizer");
        requireType(tokenizer.get("pre_tokenizer"), "BertPreTokenizer");
        JsonValue pieces = model.get("vocab");
        pieces.keys().forEach(piece -> put(pieces.get(piece).integer(0, Integer.MAX_VALUE), piece));
        for (JsonValue entry : tokenizer.get("added_tokens").elements()) {
            if (!entry.get("special").flag(false) && entry.get("normalized").flag(true)) {
                throw entry.get("content").unsupported("no added words in a WordPiece vocabulary");
            }
            tokens.add(entry.get("id").integer(0, Integer.MAX_VALUE), entry);
        }
    }

    private void readVocabTxt() throws IOException {
        if (!settings.get("tokenizer_class").text("BertTokenizer").startsWith("BertTokenizer")) {
            throw settings.get("tokenizer_class").unsupported("only BertTokenizer with vocab.txt");
        }
        JsonValue added = folder.json(HfFileSelector.ADDED_TOKENS);
        List<String> pieces = folder.text(HfFileSelector.WORD_PIECES)
                .replaceFirst("(?<!\n)\n++\\z", "")
                .lines()
                .toList();
        if (!new HashSet<>(pieces).containsAll(added.keys())) {
            throw added.unsupported("no added words in a WordPiece vocabulary");
        }
        for (int id = 0; id < pieces.size(); id++) {
            put(id, pieces.get(id));
        }
    }

    private static void requireType(JsonValue step, String type) {
        if (!step.get("type").text("").equals(type)) {
            throw step.get("type").unsupported("only " + type + " with WordPiece");
        }
    }

    /** GGUF marks the pieces that begin a word, where BERT marks those that continue one. */
    private void put(int id, String piece) {
        tokens.put(
                id,
                piece.startsWith(CONTINUATION) ? piece.substring(CONTINUATION.length()) : "▁" + piece,
                TokenTable.NORMAL);
    }

    /** Makes the token of a role such as "cls" a control token, and returns its id. */
    private int special(String role) {
        JsonValue named = settings.get(role + "_token");
        String text =
                named.isText() ? named.text() : named.get("content").text("[" + role.toUpperCase(Locale.ROOT) + "]");
        int id = Math.max(tokens.id(text), tokens.id("▁" + text));
        if (id < 0) {
            throw new MalformedException("the vocabulary lacks the token " + JsonValue.shorten(text)
                    + ". Use the tokenizer files of this model.");
        }
        tokens.add(id, text, true, 0);
        return id;
    }

    /** For BERT, transformers lets tokenizer_config.json override the normalizer of tokenizer.json. */
    private void writeNormalizer(Map<String, MetadataValue> keys) throws IOException {
        JsonValue normalizer = tokenizer.get("normalizer");
        for (JsonValue step : List.of(
                normalizer.get("clean_text"),
                settings.get("tokenize_chinese_chars").or(normalizer.get("handle_chinese_chars")))) {
            if (!step.flag(true)) {
                throw step.unsupported("only true");
            }
        }
        boolean lowerCase =
                settings.get("do_lower_case").or(normalizer.get("lowercase")).flag(true);
        boolean stripAccents = settings.get("strip_accents")
                .or(normalizer.get("strip_accents"))
                .flag(lowerCase);
        int wordLength =
                tokenizer.get("model").get("max_input_chars_per_word").integer(1, Integer.MAX_VALUE, USUAL_WORD_LENGTH);
        keys.put(
                "tokenizer.ggml.normalizer.lowercase",
                new MetadataValue.Bool(lowerCase
                        || SentenceTransformersConfig.lowerCase(folder).flag(false)));
        keys.put("tokenizer.ggml.normalizer.strip_accents", new MetadataValue.Bool(stripAccents));
        keys.put(TokenizerRules.MAX_WORD_LENGTH, new MetadataValue.UInt32(wordLength));
    }
}
