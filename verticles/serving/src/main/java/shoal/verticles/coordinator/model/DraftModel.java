package shoal.verticles.coordinator.model;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.generate.LocalGenerator;
import shoal.bridge.generate.ModelDrafter;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.model.ModelConfig;
import shoal.bridge.model.ModelFile;
import shoal.bridge.model.StageSettings;
import shoal.bridge.model.sampling.TokenHistory;
import shoal.bridge.model.text.Tokenizer;
import shoal.codec.command.CommandException;
import shoal.codec.pipeline.Scheduler;
import shoal.codec.wire.Sampling;
import shoal.verticles.config.Profile;

/** Runs the small model of {@code coordinator.draft} in this process, on a thread of its own. It owns file, kernels and thread. */
public final class DraftModel implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DraftModel.class);

    private final ExecutorService thread = Executors.newSingleThreadExecutor(
            Thread.ofPlatform().daemon().name("draft").factory());
    private final ModelFile file;
    private final Kernels kernels;
    private final LocalGenerator generator;
    private final Tokenizer vocabulary;

    /** By session, the one used longest ago first. A new session takes that one over, and reuses what its text has in common. */
    private final LinkedHashMap<Long, ModelDrafter> drafters = new LinkedHashMap<>();

    private boolean warned;

    private DraftModel(ModelFile file, Kernels kernels, LocalGenerator generator, Tokenizer vocabulary) {
        this.file = file;
        this.kernels = kernels;
        this.generator = generator;
        this.vocabulary = vocabulary;
    }

    /** Blocks. @throws CommandException if the file is no model with this vocabulary */
    public static DraftModel open(Path path, Profile.Compute compute, Tokenizer vocabulary) {
        var opened = new ArrayDeque<Runnable>();
        try {
            ModelFile file = ModelFile.open(path);
            opened.push(file::close);
            var settings = new KernelSettings(
                    KernelSettings.providerFor(compute.kernels(), compute.device()),
                    compute.threadCount(),
                    KernelSettings.deviceLayers(compute.deviceLayers()));
            Kernels kernels = KernelChoice.open(settings).kernels();
            opened.push(kernels::close);
            int context = compute.contextLength() == 0 ? ModelConfig.MAX_CONTEXT : compute.contextLength();
            LocalGenerator generator =
                    LocalGenerator.open(file, new StageSettings(kernels, context, CacheType.of(compute.cache())));
            opened.push(generator::close);
            new ModelDrafter(generator, vocabulary, Sampling.GREEDY).close(); // It compares the vocabularies.
            LOG.info("{} guesses ahead where stages are far apart", path.getFileName());
            return new DraftModel(file, kernels, generator, vocabulary);
        } catch (IOException | RuntimeException failure) {
            opened.forEach(Runnable::run);
            String why = Files.isRegularFile(path) ? String.valueOf(failure.getMessage()) : "there is no such file";
            throw new CommandException("coordinator.draft " + path + ": " + why
                    + ". Name a small GGUF model with the same vocabulary, or leave the key out.");
        }
    }

    /** Every request is answered, on the draft model's thread. A failure costs only its guesses. */
    public void guess(Scheduler.Effect.Guess wish, Consumer<Scheduler.Input.Guessed> answer) {
        if (thread.isShutdown()) {
            return;
        }
        thread.execute(() -> {
            List<Integer> drafts = List.of();
            try {
                var history = new TokenHistory(
                        wish.tokens().stream().mapToInt(Integer::intValue).toArray());
                drafts = Arrays.stream(drafterOf(wish).guessOn(history, wish.sure(), wish.most()))
                        .boxed()
                        .toList();
            } catch (RuntimeException failure) {
                if (!warned) {
                    LOG.warn("the draft model has failed, and the text stays the same: {}", failure.getMessage());
                }
                warned = true;
            }
            answer.accept(new Scheduler.Input.Guessed(
                    wish.session(), wish.line(), wish.tokens().size(), drafts));
        });
    }

    private ModelDrafter drafterOf(Scheduler.Effect.Guess wish) {
        ModelDrafter drafter = drafters.remove(wish.session());
        if (drafter == null && drafters.size() < Scheduler.MOST_GUESSED_SEQUENCES) {
            drafter = new ModelDrafter(generator, vocabulary, wish.sampling());
        } else if (drafter == null) {
            drafter = drafters.pollFirstEntry().getValue();
            drafter.sampleLike(wish.sampling());
        }
        drafters.put(wish.session(), drafter);
        return drafter;
    }

    /** Returns at once; the model is closed after the last request. */
    @Override
    public void close() {
        thread.execute(() -> {
            drafters.values().forEach(ModelDrafter::close);
            generator.close();
            kernels.close();
            file.close();
        });
        thread.shutdown();
    }
}
