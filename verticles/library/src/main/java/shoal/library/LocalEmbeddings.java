package shoal.library;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.EmbeddingEncoder;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.Pooling;
import shoal.engine.model.Stage;
import shoal.engine.model.TextBatches;
import shoal.library.ShoalException.Reason;

/** Embeds texts in this process, and cuts or refuses long ones as {@code /v1/embeddings} does. */
final class LocalEmbeddings extends LocalBackend {
    /** Other calls get their turn after so many tokens. */
    private static final int BATCH_TOKENS = 512;

    private final Pooling pooling;
    private final EmbeddingEncoder encoder;
    private final Stage stage;
    private final int limit;

    LocalEmbeddings(Parts parts, Pooling pooling) {
        super(parts);
        if (pooling.ranks()) {
            throw new MalformedException(
                    "this is a reranker, which the library does not run; serve it with 'shoal up' and use POST /v1/rerank");
        }
        this.pooling = pooling;
        Gguf header = parts.file().header();
        encoder = new EmbeddingEncoder(header, parts.tokenizer());
        stage = Architectures.open(parts.file(), Architectures.config(header).allLayers(), parts.settings());
        limit = pooling.truncateAt() == 0
                ? stage.contextLength()
                : Math.min(stage.contextLength(), pooling.truncateAt());
    }

    @Override
    public List<float[]> embed(List<String> texts, boolean truncates, Job job) {
        var vectors = new ArrayList<float[]>();
        var batch = new ArrayList<int[]>();
        int tokens = 0;
        for (int i = 0; i < texts.size() && !job.hasFailed(); i++) {
            int[] text = tokens(texts.get(i), i, truncates);
            if (tokens > 0 && tokens + text.length > BATCH_TOKENS) {
                vectors.addAll(run(batch));
                batch.clear();
                tokens = 0;
            }
            batch.add(text);
            tokens += text.length;
        }
        if (tokens > 0 && !job.hasFailed()) {
            vectors.addAll(run(batch));
        }
        return vectors;
    }

    private int[] tokens(String text, int index, boolean truncates) {
        int[] tokens = encoder.truncate(encoder.text(text), truncates ? limit : Integer.MAX_VALUE);
        if (tokens.length == 0) {
            throw new ShoalException(Reason.INVALID_REQUEST, "text " + index + " has no tokens; give some text");
        }
        if (tokens.length > limit) {
            throw new ShoalException(
                    Reason.CONTEXT_FULL,
                    "text " + index + " has " + tokens.length + " tokens, but the model reads " + limit
                            + "; split the text, or call embedBeginnings");
        }
        return tokens;
    }

    private List<float[]> run(List<int[]> texts) {
        int width = pooling.width();
        var rows = new float[texts.size() * width];
        compute.lock();
        try (var batches = new TextBatches(stage)) {
            batches.run(
                    texts.stream().map(text -> text.length).toList(),
                    new Batch.Input.Tokens(
                            texts.stream().flatMapToInt(IntStream::of).toArray()),
                    MemorySegment.ofArray(rows));
        } finally {
            compute.unlock();
        }
        return IntStream.range(0, texts.size())
                .mapToObj(i -> Pooling.normalised(Arrays.copyOfRange(rows, i * width, (i + 1) * width), width))
                .toList();
    }

    @Override
    public Job.Ended generate(Request request, Job job) {
        throw new ShoalException(
                Reason.INVALID_REQUEST,
                name() + " is an embedding model, which generates no text; use embed, or open a chat model");
    }

    @Override
    void closeModel() {
        stage.close();
    }
}
