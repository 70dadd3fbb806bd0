package shoal.springai;

import java.util.List;
import java.util.stream.IntStream;
import org.springframework.ai.document.Document;
import org.springframework.ai.embedding.Embedding;
import org.springframework.ai.embedding.EmbeddingModel;
import org.springframework.ai.embedding.EmbeddingOptions;
import org.springframework.ai.embedding.EmbeddingRequest;
import org.springframework.ai.embedding.EmbeddingResponse;
import shoal.library.Shoal;

/** An embedding model whose vectors have length 1. The caller keeps the {@link Shoal} and closes it. */
public final class ShoalEmbeddingModel implements EmbeddingModel {
    private final Shoal model;

    /**
     * Wraps an embedding model.
     *
     * @param model a local model or a swarm
     */
    public ShoalEmbeddingModel(Shoal model) {
        this.model = model;
    }

    @Override
    public EmbeddingResponse call(EmbeddingRequest request) {
        if (request.getOptions() instanceof EmbeddingOptions options
                && (options.getModel() != null || options.getDimensions() != null)) {
            throw new IllegalArgumentException(
                    "a request can choose neither the model nor the dimensions; leave them out");
        }
        List<float[]> vectors = model.embed(request.getInstructions());
        return new EmbeddingResponse(IntStream.range(0, vectors.size())
                .mapToObj(i -> new Embedding(vectors.get(i), i))
                .toList());
    }

    @Override
    public float[] embed(Document document) {
        String text = getEmbeddingContent(document);
        if (text == null) {
            throw new IllegalArgumentException(
                    "the document " + document.getId() + " has no text, and only text can be embedded");
        }
        return model.embed(text);
    }
}
