package shoal.engine.model;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.MetadataValue;

/**
 * How an embedding model or a reranker reduces a text to one vector. It is read from metadata alone, so a vocabulary file has it too.
 *
 * @param causal whether a token sees only those before it
 * @param projections the output widths of the dense layers after pooling, in order
 * @param width values of the vector; for a reranker, one for each label
 * @param truncateAt the number of tokens to which the publisher cuts a text, or 0 if the file names none
 */
public record Pooling(Kind kind, boolean causal, List<Integer> projections, int width, int truncateAt) {
    /** The key, after the architecture's name, of sentence-transformers' {@code max_seq_length}. */
    public static final String TRUNCATE_AT = "shoal.max_seq_length";

    /** Dense layers are named by their index among sentence-transformers' modules, after the transformer and the pooling. */
    public static final int FIRST_DENSE = 2;

    private static final int MAX_DENSE = 8;

    /** In the order of {@code pooling_type}, which counts them from 1. */
    public enum Kind {
        MEAN,
        CLS,
        LAST,
        /** A classifier scores the first token of an encoder, or the last token of a causal model. */
        RANK;

        public int number() {
            return ordinal() + 1;
        }
    }

    /**
     * Returns null for a model that generates text.
     *
     * @param encoder whether the architecture cannot generate; its files get mean pooling by default, as in sentence-transformers
     */
    public static @Nullable Pooling read(Gguf header, boolean encoder) {
        MetadataKeys keys = MetadataKeys.of(header);
        int number = keys.bounded("pooling_type", 0, -1, Kind.values().length);
        if (number <= 0 && !encoder) {
            return null;
        }
        MetadataValue.Array labels = header.array(keys.name("classifier.output_labels"));
        Kind implied = labels == null ? Kind.MEAN : Kind.RANK;
        Kind kind = number > 0 ? Kind.values()[number - 1] : implied;
        int width = keys.bounded("embedding_length", null, 1, ModelConfig.MAX_HIDDEN);
        List<Integer> projections = new ArrayList<>();
        for (int i = FIRST_DENSE; i < FIRST_DENSE + MAX_DENSE && keys.has("dense_" + i + "_feat_out"); i++) {
            width = keys.bounded("dense_" + i + "_feat_out", null, 1, ModelConfig.MAX_HIDDEN);
            projections.add(width);
        }
        if (kind == Kind.RANK) {
            width = labels == null ? 1 : Math.clamp(labels.size(), 1, ModelConfig.MAX_HIDDEN);
        }
        return new Pooling(
                kind,
                header.booleanValue(keys.name("attention.causal"), !encoder),
                List.copyOf(projections),
                width,
                keys.bounded(TRUNCATE_AT, 0, 1, ModelConfig.MAX_CONTEXT));
    }

    public boolean ranks() {
        return kind == Kind.RANK;
    }

    /**
     * Whether a text may be computed in chunks, like a prompt: only its last token counts, and no token looks ahead.
     */
    public boolean readsInParts() {
        return causal && (kind == Kind.LAST || ranks());
    }

    /** A reranker's score: the logit of its only label, or the probability of the first of several. */
    public static float score(float[] logits) {
        if (logits.length == 1) {
            return logits[0];
        }
        double sum = 0;
        for (float logit : logits) {
            sum += StrictMath.exp((double) logit - logits[0]);
        }
        return (float) (1 / sum);
    }

    /** The first values of a vector, scaled to length 1. Zeros stay zeros. */
    public static float[] normalised(float[] vector, int dimensions) {
        double squares = 0;
        for (int i = 0; i < dimensions; i++) {
            squares += (double) vector[i] * vector[i];
        }
        double scale = squares == 0 ? 0 : 1 / Math.sqrt(squares);
        float[] unit = new float[dimensions];
        for (int i = 0; i < dimensions; i++) {
            unit[i] = (float) (vector[i] * scale);
        }
        return unit;
    }

    /** The refusal of a request for text, with its remedy. */
    public String cannotGenerate() {
        return "this is " + (ranks() ? "a reranker" : "an embedding model")
                + ", which generates no text. Choose a chat model, or serve this one and use POST "
                + (ranks() ? "/v1/rerank." : "/v1/embeddings.");
    }
}
