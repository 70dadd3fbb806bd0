package shoal.codec.text;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;

/**
 * Turns texts, and pairs of query and document, into the tokens that an embedding model or a reranker reads. Instances
 * are immutable.
 */
public final class EmbeddingEncoder {
    private static final String TEMPLATE_KEY = "tokenizer.chat_template.rerank";
    private static final String DOCUMENT = "{document}";
    private static final Pattern PLACEHOLDER = Pattern.compile("\\{(query|document)}");

    /** [CLS] and two [SEP]. */
    private static final int PAIR_MARKS = 3;

    private final Tokenizer tokenizer;
    private final Vocabulary vocabulary;
    private final @Nullable String template;

    /** @param tokenizer what {@link Tokenizers#of} gives for this header */
    public EmbeddingEncoder(Gguf header, Tokenizer tokenizer) {
        this.tokenizer = tokenizer;
        vocabulary = tokenizer instanceof WordPieceTokenizer pieces
                ? pieces.vocabulary()
                : ((FragmentTokenizer) tokenizer).vocabulary();
        template = header.text(TEMPLATE_KEY);
    }

    /** Names of special tokens count as those tokens, as in sentence-transformers and llama.cpp, whose vectors an index may hold. */
    public int[] text(String text) {
        return tokenizer.encode(text, true, true);
    }

    /** Whether these ids have the tokens that the model expects around each text. Those of another tokenizer lack them. */
    public boolean isWholeText(int[] tokens) {
        int[] around = text("");
        return around.length == 0
                || tokens.length > 0
                        && (tokens[0] == around[0] || tokens[tokens.length - 1] == around[around.length - 1]);
    }

    /** Cuts a text to a limit. Its closing token stays, because the model was trained with it and may pool it. */
    public int[] truncate(int[] tokens, int limit) {
        return cut(tokens, limit, tokenizer instanceof WordPieceTokenizer || vocabulary.addsEnd() ? 1 : 0);
    }

    /**
     * Returns the function from a document to the tokens of its pair. Neither query nor document can give a control token.
     *
     * @param limit the number of tokens to which a pair is cut; a pair stays longer if the cut would leave nothing of its document
     * @throws MalformedException if the file does not say how a pair is written
     */
    public Function<String, int[]> pairs(String query, int limit) {
        if (tokenizer instanceof WordPieceTokenizer) {
            int[] first = tokenizer.encode(query, false, false);
            return document -> separated(first, tokenizer.encode(document, false, false), limit);
        }
        if (template == null || !template.contains(DOCUMENT)) {
            throw new MalformedException(
                    "this reranker has no " + TEMPLATE_KEY + " with " + DOCUMENT + "; use another release of it");
        }
        List<Vocabulary.Fragment> parts = vocabulary.split(template, true);
        String ending = template.substring(template.lastIndexOf(DOCUMENT) + DOCUMENT.length());
        int kept = filled(vocabulary.split(ending, true), query, "").length;
        int most = filled(parts, query, "").length < limit ? limit : Integer.MAX_VALUE;
        return document -> cut(filled(parts, query, document), most, kept);
    }

    /** The longer of the two is cut first, as with the {@code longest_first} strategy of transformers. */
    private int[] separated(int[] query, int[] document, int limit) {
        int room = Math.max(2, limit - PAIR_MARKS);
        int shorter = Math.min(Math.min(query.length, document.length), room / 2);
        int ofQuery = query.length > document.length ? room - shorter : shorter;
        TokenIdList ids = new TokenIdList();
        ids.add(vocabulary.beginOfText());
        Arrays.stream(query).limit(ofQuery).forEach(ids::add);
        ids.add(vocabulary.separator());
        Arrays.stream(document).limit(room - ofQuery).forEach(ids::add);
        ids.add(vocabulary.separator());
        return ids.toArray();
    }

    private int[] filled(List<Vocabulary.Fragment> parts, String query, String document) {
        List<Vocabulary.Fragment> fragments = new ArrayList<>();
        for (Vocabulary.Fragment part : parts) {
            if (part instanceof Vocabulary.Fragment.Text(String text)) {
                String whole = PLACEHOLDER
                        .matcher(text)
                        .replaceAll(
                                found -> Matcher.quoteReplacement(found.group().equals(DOCUMENT) ? document : query));
                fragments.addAll(vocabulary.split(whole, false));
            } else {
                fragments.add(part);
            }
        }
        TokenIdList ids = new TokenIdList();
        ((FragmentTokenizer) tokenizer).encode(fragments, vocabulary::isControl, ids);
        return ids.toArray();
    }

    private static int[] cut(int[] tokens, int limit, int keptAtEnd) {
        if (tokens.length <= limit) {
            return tokens;
        }
        int[] cut = Arrays.copyOf(tokens, limit);
        System.arraycopy(tokens, tokens.length - keptAtEnd, cut, limit - keptAtEnd, keptAtEnd);
        return cut;
    }
}
