package shoal.core.serving;

import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.PictureSpan;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Sampling;

/**
 * What the {@link Engine} is asked to compute, whichever way it came.
 *
 * @param id any number but 0 that no other request has; it is also its first session in the stages
 * @param user requests of one user share the capacity that other users leave
 * @param features that the client wants; the engine adds those that follow from its settings and from the other fields
 * @param maxTokens the limit on generated tokens, including those of the progress
 * @param images the prompt's, in order; the request waits for {@link EngineInput.ImagesEncoded}
 * @param resumable how a journal describes the answer; null if no client will ask another machine for it
 * @param texts to embed; empty for a generation
 */
public record Request(
        long id,
        String user,
        Audience audience,
        Set<RequestFeature> features,
        List<Integer> prompt,
        int maxTokens,
        Sampling sampling,
        List<PictureSpan> images,
        Progress progress,
        JournalFrame.@Nullable JournalBegun resumable,
        List<int[]> texts) {
    /** Says who reads the tokens, and when. */
    public enum Audience {
        /** The coordinator itself. Such a request is not audited, and ends with the first stage that is lost. */
        INTERNAL,
        /** A client that sees nothing before the end. */
        WHOLE,
        STREAM
    }

    // It is written out, since javac drops the nullness of a compact constructor's parameters from the class file.
    public Request(
            long id,
            String user,
            Audience audience,
            Set<RequestFeature> features,
            List<Integer> prompt,
            int maxTokens,
            Sampling sampling,
            List<PictureSpan> images,
            Progress progress,
            JournalFrame.@Nullable JournalBegun resumable,
            List<int[]> texts) {
        if (texts.isEmpty()) {
            Bounds.requireRange(
                    "prompt tokens",
                    prompt.size(),
                    1,
                    BatchFrame.Activation.MAX_POSITION - progress.tokens().size());
            Bounds.requireRange(
                    "max tokens",
                    maxTokens,
                    Math.max(1, progress.tokens().size()),
                    GenerationFrame.Generate.MAX_TOKENS);
        }
        this.id = id;
        this.user = user;
        this.audience = audience;
        this.features = Set.copyOf(features);
        this.prompt = List.copyOf(prompt);
        this.maxTokens = maxTokens;
        this.sampling = sampling;
        this.images = List.copyOf(images);
        this.progress = progress;
        this.resumable = resumable;
        this.texts = texts;
    }

    /** A new answer to a text. */
    public static Request generation(
            long id,
            String user,
            Audience audience,
            Set<RequestFeature> features,
            List<Integer> prompt,
            int maxTokens,
            Sampling sampling) {
        return new Request(
                id, user, audience, features, prompt, maxTokens, sampling, List.of(), Progress.NONE, null, List.of());
    }

    /** @param texts at least one, each of at least one token */
    public static Request embedding(long id, String user, List<int[]> texts) {
        return new Request(
                id,
                user,
                Audience.WHOLE,
                Set.of(),
                List.of(),
                0,
                Sampling.GREEDY,
                List.of(),
                Progress.NONE,
                null,
                texts);
    }

    public boolean embeds() {
        return !texts.isEmpty();
    }
}
