package shoal.verticles.coordinator.model;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.command.CommandException;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.EmbeddingEncoder;
import shoal.codec.text.Tokenizer;
import shoal.codec.wire.TextBatchHead;
import shoal.engine.arch.Architectures;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Pooling;
import shoal.verticles.bus.JobMessage;

/** Tokenizes the inputs of a request for an embedding model or a reranker. */
public record EmbeddingPreprocessor(Pooling pooling, EmbeddingEncoder encoder) {
    /** Bounds the memory of a request: a long query counts once for each document. */
    static final int MAX_TOKENS = 1 << 20;

    private static final int MAX_NAMED = 10;

    public record Tokenized(List<int[]> texts, List<JobMessage.Warning> warnings) {}

    /** Returns null for a model that generates text. */
    static @Nullable EmbeddingPreprocessor of(Gguf header, Tokenizer tokenizer) {
        Pooling pooling = Architectures.pooling(header);
        return pooling == null ? null : new EmbeddingPreprocessor(pooling, new EmbeddingEncoder(header, tokenizer));
    }

    /** The most tokens of one text. A text that is prefilled in one piece must fit one frame between stages. */
    int limit(ModelConfig config) {
        int limit = pooling.truncateAt() == 0
                ? config.contextLength()
                : Math.min(config.contextLength(), pooling.truncateAt());
        return pooling.readsInParts() ? limit : Math.min(limit, TextBatchHead.mostTokens(config.hidden()));
    }

    String capability() {
        return pooling.ranks() ? "rerank" : "embedding";
    }

    /**
     * Tokenizes the inputs. If one stays longer than the limit, the list ends with it.
     *
     * @throws CommandException if an input has no tokens or unknown ones, or all together have too many
     */
    public Tokenized tokens(JobMessage.Embed request, ServedModel model, int limit) {
        boolean truncate = request.truncate();
        int cutAt = truncate ? Math.min(limit, request.maxTokens()) : Integer.MAX_VALUE;
        Function<JobMessage.Prompt, int[]> tokenizer = tokenizer(request, model, cutAt);
        // One token more tells an input that was cut from one that just fits.
        Function<JobMessage.Prompt, int[]> longer = truncate ? tokenizer(request, model, cutAt + 1) : tokenizer;
        List<int[]> texts = new ArrayList<>();
        List<Integer> cut = new ArrayList<>();
        long total = 0;
        for (JobMessage.Prompt input : request.inputs()) {
            int[] tokens = tokenizer.apply(input);
            if (tokens.length >= cutAt && longer.apply(input).length > tokens.length) {
                cut.add(texts.size());
            }
            if (tokens.length == 0) {
                throw new CommandException("input " + texts.size() + " has no tokens; give some text");
            }
            texts.add(tokens);
            if (tokens.length > limit) {
                break;
            }
            total += tokens.length;
            if (total > MAX_TOKENS) {
                throw new CommandException(
                        "the inputs have more than " + MAX_TOKENS + " tokens together; send them in several requests");
            }
        }
        return new Tokenized(texts, cut.isEmpty() ? List.of() : List.of(warning(cut, cutAt)));
    }

    private Function<JobMessage.Prompt, int[]> tokenizer(JobMessage.Embed request, ServedModel model, int cutAt) {
        Function<String, int[]> ofText = request.query() == null
                ? text -> encoder.truncate(encoder.text(text), cutAt)
                : encoder.pairs(request.query(), cutAt);
        return input -> input instanceof JobMessage.Prompt.Text(String text)
                ? ofText.apply(text)
                : encoder.truncate(ownIds(model.encode(input, false, false)), cutAt);
    }

    /** LangChain sends the ids of OpenAI's tokenizer by default, whose vector would be that of random words. */
    private int[] ownIds(List<Integer> given) {
        int[] tokens = given.stream().mapToInt(Integer::intValue).toArray();
        if (tokens.length > 0 && !encoder.isWholeText(tokens)) {
            throw new CommandException(
                    "these token ids are not this model's: they lack the special tokens around its texts. Send the text."
                            + " LangChain's OpenAIEmbeddings does so with check_embedding_ctx_length=False");
        }
        return tokens;
    }

    private static JobMessage.Warning warning(List<Integer> cut, int tokens) {
        String first = cut.stream().limit(MAX_NAMED).map(String::valueOf).collect(Collectors.joining(", "));
        return JobMessage.Warning.truncated((cut.size() == 1 ? "input " : "inputs ") + first
                + (cut.size() > MAX_NAMED ? " and " + (cut.size() - MAX_NAMED) + " more" : "")
                + " (counted from 0) " + (cut.size() == 1 ? "was" : "were") + " cut to " + tokens
                + " tokens; split long texts, or send truncate: false to have them refused");
    }
}
