package shoal.langchain4j;

import dev.langchain4j.data.embedding.Embedding;
import dev.langchain4j.data.segment.TextSegment;
import dev.langchain4j.model.embedding.DimensionAwareEmbeddingModel;
import dev.langchain4j.model.output.Response;
import java.util.List;
import shoal.library.Shoal;

/** An embedding model whose vectors have length 1. The caller keeps the {@link Shoal} and closes it. */
public final class ShoalEmbeddingModel extends DimensionAwareEmbeddingModel {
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
    public Response<List<Embedding>> embedAll(List<TextSegment> segments) {
        List<float[]> vectors =
                model.embed(segments.stream().map(TextSegment::text).toList());
        return Response.from(vectors.stream().map(Embedding::from).toList());
    }
}
