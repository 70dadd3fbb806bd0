package shoal.bench.experts;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Hash256;
import shoal.codec.wire.Sampling;
import shoal.core.prefix.StateKind;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.generate.PromptSource;
import shoal.engine.model.Stage;
import shoal.verticles.cli.model.LocalModel;
import shoal.verticles.environment.Environment;

/** A whole model in this process, whose prompts may begin elsewhere. */
final class TimedModel implements AutoCloseable {
    private static final int ANSWER_TOKENS = 4;

    private final LocalModel model;

    /**
     * @param supplied tokens that the source gave
     * @param firstTokenNanos counted from the request, so with the source's time
     */
    record Answer(List<LocalGenerator.Token> tokens, int supplied, long supplyNanos, long firstTokenNanos) {}

    /** @param kernels null for the fastest; threads 0 for one a core */
    TimedModel(Path file, @Nullable String kernels, int threads) throws IOException {
        model = LocalModel.open(Environment.ofProcess(), file, KernelSettings.providerFor(kernels, "cpu"), threads);
    }

    Stage stage() {
        return model.generator().onlyStage();
    }

    StateKind kind(Hash256 root) {
        return StateKind.of(root, model.arithmetic());
    }

    /** The tokens carry their log probabilities, so equal answers mean equal bits. */
    Answer answer(int[] prompt, PromptSource source) {
        var supplied = new AtomicInteger();
        var supplyNanos = new AtomicLong();
        var firstTokenNanos = new AtomicLong();
        var tokens = new ArrayList<LocalGenerator.Token>();
        long begun = System.nanoTime();
        model.generator().takePromptsFrom((asked, held, goesOn) -> {
            SequenceMemory memory = source.beginning(asked, held, goesOn);
            supplied.set(memory == null ? 0 : memory.length());
            supplyNanos.set(System.nanoTime() - begun);
            return memory;
        });
        model.generator()
                .generate(GenerationRequest.of(prompt, ANSWER_TOKENS, Sampling.GREEDY.withLogprobs(1)), token -> {
                    firstTokenNanos.compareAndSet(0, System.nanoTime() - begun);
                    tokens.add(token);
                });
        return new Answer(tokens, supplied.get(), supplyNanos.get(), firstTokenNanos.get());
    }

    @Override
    public void close() {
        model.close();
    }
}
