package shoal.verticles.coordinator.model;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.command.CommandException;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.Tokenizer;
import shoal.codec.wire.Sampling;
import shoal.core.draft.DraftPolicy;
import shoal.core.scheduling.Scheduler;
import shoal.core.scheduling.SchedulerEffect;
import shoal.core.serving.EngineEffect;
import shoal.engine.generate.DraftModels;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.generate.ModelDrafter;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import shoal.engine.sampling.TokenHistory;
import shoal.verticles.config.Profile;

/** A small model that drafts for a coordinator. It owns file and kernels. One thread at a time, and all methods block. */
public final class DraftModel implements AutoCloseable {
    private static final int WARM_UP_TOKENS = 8;

    private final ModelFile file;
    private final Kernels kernels;
    private final LocalGenerator generator;
    private final Tokenizer vocabulary;
    private final long memoryBytes;

    /** By session, the one used longest ago first. */
    private final LinkedHashMap<Long, Context> drafters = new LinkedHashMap<>();

    /** What it has prefilled makes drafts come sooner, so it serves one scope. */
    private record Context(String scope, ModelDrafter drafter) {}

    private DraftModel(
            ModelFile file, Kernels kernels, LocalGenerator generator, Tokenizer vocabulary, long memoryBytes) {
        this.file = file;
        this.kernels = kernels;
        this.generator = generator;
        this.vocabulary = vocabulary;
        this.memoryBytes = memoryBytes;
    }

    /** Its weights and all its contexts. */
    static long memoryBytes(Gguf header, Profile.Compute compute) {
        return DraftModels.memoryBytes(header, cacheType(compute), Scheduler.MOST_GUESSED_SEQUENCES);
    }

    long memoryBytes() {
        return memoryBytes;
    }

    /** Opens that of {@code coordinator.draft}. @throws CommandException if the file is no model with this vocabulary */
    public static DraftModel named(Path path, Profile.Compute compute, Tokenizer vocabulary) {
        try {
            return open(path, compute, compute.device(), vocabulary);
        } catch (IOException | RuntimeException failure) {
            String why = Files.isRegularFile(path) ? String.valueOf(failure.getMessage()) : "there is no such file";
            throw new CommandException("coordinator.draft " + path + ": " + why
                    + ". Name a small GGUF model with the same vocabulary, or leave the key out.");
        }
    }

    static DraftModel open(Path path, Profile.Compute compute, @Nullable String device, Tokenizer vocabulary)
            throws IOException {
        var opened = new ArrayDeque<Runnable>();
        try {
            ModelFile file = ModelFile.open(path);
            opened.push(file::close);
            var settings = new KernelSettings(
                    KernelSettings.providerFor(compute.kernels(), device),
                    compute.threadCount(),
                    KernelSettings.deviceLayers(compute.deviceLayers()));
            Kernels kernels = KernelChoice.open(settings).kernels();
            opened.push(kernels::close);

            LocalGenerator generator = LocalGenerator.open(
                    file, new StageSettings(kernels, 2 * DraftPolicy.MODEL_WINDOW, cacheType(compute)));
            opened.push(generator::close);
            try (var first = new ModelDrafter(generator, vocabulary, Sampling.GREEDY)) {
                // Page faults and class loading would pass for its cost.
                for (int token = 0; token < WARM_UP_TOKENS; token++) {
                    first.guessOn(new TokenHistory(new int[] {token}), 1, 1);
                }
            }
            return new DraftModel(file, kernels, generator, vocabulary, memoryBytes(file.header(), compute));
        } catch (IOException | RuntimeException failure) {
            opened.forEach(Runnable::run);
            throw failure;
        }
    }

    ModelDrafter drafterOf(EngineEffect.Draft question) {
        SchedulerEffect.Draft wish = question.wish();
        Context context = drafters.remove(wish.session());
        if (context == null) {
            int[] text = wish.tokens().stream().mapToInt(Integer::intValue).toArray();
            // A conversation's next turn takes over the context that has prefilled most of it.
            context = drafters.entrySet().stream()
                    .filter(each -> !question.running().contains(each.getKey())
                            && each.getValue().scope().equals(question.scope()))
                    .max(Comparator.comparingInt(
                            each -> each.getValue().drafter().hasRead(text)))
                    .map(each -> drafters.remove(each.getKey()))
                    .orElseGet(() -> open(question));
            context.drafter().sampleLike(wish.sampling());
        }
        drafters.put(wish.session(), context);
        return context.drafter();
    }

    private Context open(EngineEffect.Draft question) {
        if (drafters.size() >= Scheduler.MOST_GUESSED_SEQUENCES) {
            long unused = drafters.keySet().stream()
                    .filter(session -> !question.running().contains(session))
                    .findFirst()
                    .orElse(drafters.firstEntry().getKey());
            Objects.requireNonNull(drafters.remove(unused)).drafter().close();
        }
        return new Context(
                question.scope(),
                new ModelDrafter(generator, vocabulary, question.wish().sampling()));
    }

    @Override
    public void close() {
        drafters.values().forEach(each -> each.drafter().close());
        generator.close();
        kernels.close();
        file.close();
    }

    /** The heads of a draft model may not fit int8. */
    private static CacheType cacheType(Profile.Compute compute) {
        CacheType named = CacheSetting.of(compute.cache()).withoutChoice();
        return named == CacheType.INT8 ? CacheType.F16 : named;
    }
}
