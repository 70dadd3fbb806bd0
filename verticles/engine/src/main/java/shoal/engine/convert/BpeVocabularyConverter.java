package shoal.engine.convert;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.text.TokenizerRules;

/** Converts the vocabulary and merges of tokenizer.json, or of vocab.json and merges.txt. */
final class BpeVocabularyConverter {
    private static final Pattern BYTE_TOKEN = Pattern.compile("<0x[0-9A-F]{2}>");

    private BpeVocabularyConverter() {}

    /** Refuses the "model" of a tokenizer.json unless it is plain BPE. */
    static void requireSupported(JsonValue model) {
        if (!model.get("type")
                .text(model.get("merges").isPresent() ? "BPE" : "")
                .equals("BPE")) {
            throw model.get("type").unsupported("only BPE tokenizers");
        }
        for (String affix : List.of("continuing_subword_prefix", "end_of_word_suffix")) {
            if (!model.get(affix).text("").isEmpty()) {
                throw model.get(affix).unsupported("only BPE without word affixes");
            }
        }
    }

    /** The merges as "left right". Newer files list pairs, older ones such lines. */
    static List<String> merges(JsonValue model) {
        var lines = new ArrayList<String>();
        for (JsonValue merge : model.get("merges").elements()) {
            if (merge.isText()) {
                lines.add(merge.text());
                continue;
            }
            List<JsonValue> pair = merge.elements();
            if (pair.size() != 2) {
                throw merge.invalid("two tokens");
            }
            String line = pair.getFirst().text() + " " + pair.getLast().text();
            // No pipeline lets a space reach BPE, so a merge of tokens with spaces never applies.
            if (line.indexOf(' ') == line.lastIndexOf(' ')) {
                lines.add(line);
            }
        }
        return lines;
    }

    /** Fills the table with the vocabulary, and sets the keys of the tokenizer model. */
    static void convert(
            JsonValue vocab,
            List<String> merges,
            TokenizerJsonPreprocessing pipeline,
            TokenTable tokens,
            Map<String, MetadataValue> keys) {
        if (vocab.keys().isEmpty()) {
            throw vocab.invalid("a vocabulary");
        }
        for (String text : vocab.keys()) {
            boolean isByte = !pipeline.isByteLevel() && BYTE_TOKEN.matcher(text).matches();
            tokens.put(
                    vocab.get(text).integer(0, Integer.MAX_VALUE), text, isByte ? TokenTable.BYTE : TokenTable.NORMAL);
        }
        int[] pairs = new int[2 * merges.size()];
        // Other readers merge SentencePiece tokens by score, so a token scores by the rank of its first merge.
        float[] scores = new float[tokens.size()];
        Arrays.fill(scores, TokenTable.LOWEST_SCORE);
        for (int rank = 0; rank < merges.size(); rank++) {
            String[] parts = merges.get(rank).split(" ", -1);
            int left = tokens.id(parts[0]);
            int right = tokens.id(parts[parts.length - 1]);
            int joined = tokens.id(String.join("", parts));
            if (parts.length != 2 || left < 0 || right < 0 || joined < 0) {
                throw new MalformedException("the tokenizer's merge '" + JsonValue.shorten(merges.get(rank))
                        + "' does not join two of its tokens to a third." + HfFileSelector.USE_GGUF);
            }
            pairs[2 * rank] = left;
            pairs[2 * rank + 1] = right;
            scores[joined] = Math.max(scores[joined], (float) -rank);
        }
        keys.put("tokenizer.ggml.model", new MetadataValue.Text(pipeline.isByteLevel() ? "gpt2" : "llama"));
        if (pipeline.isByteLevel()) {
            keys.put("tokenizer.ggml.merges", MetadataValue.Array.ofTexts(merges));
        } else {
            keys.put("tokenizer.ggml.scores", MetadataValue.Array.ofFloats(scores));
            keys.put(TokenizerRules.MERGES, MetadataValue.Array.ofInts(pairs));
        }
    }
}
