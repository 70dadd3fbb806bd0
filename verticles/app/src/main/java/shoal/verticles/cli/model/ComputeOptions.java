package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.function.Predicate;
import java.util.function.ToLongBiFunction;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.SplitKernels;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.Tokenizer;
import shoal.engine.arch.Architectures;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.ModelConfig;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.config.Amounts;
import shoal.verticles.environment.Environment;

/** The options of local inference. */
final class ComputeOptions {
    @Option(
            names = "--context",
            paramLabel = "N",
            description =
                    "The context length: tokens of prompt and answer together (default: as many as the model is made for).")
    private @Nullable Integer context;

    @Option(
            names = "--cache-type",
            paramLabel = "TYPE",
            defaultValue = CacheSetting.DEFAULT,
            description = ContextOptions.CACHE_HELP)
    @SuppressWarnings("NullAway.Init")
    private String cacheType;

    @Mixin
    private final DeviceOptions devices = new DeviceOptions();

    @Mixin
    private final ThreadsOption threads = new ThreadsOption();

    @Option(
            names = "--expert-bytes",
            paramLabel = "BYTES",
            description = "Most that a mixture's experts may take in memory, such as 4G; the others come from the disk."
                    + " Without it, experts are paged where the model would not fit otherwise.")
    private @Nullable String expertBytes;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private MemoryOptions memoryOptions;

    /** How many snapshots there is memory for, once a model is open. */
    private int snapshots;

    private final Environment environment;

    ComputeOptions(Environment environment) {
        this.environment = environment;
    }

    /** How many positions a sequence will have at most, told by the model's metadata and tokenizer. */
    interface Positions extends ToLongBiFunction<Gguf, Tokenizer> {}

    /** @param allowsInt8 as for {@link LocalModel#open} */
    LocalModel open(FoundModel model, Predicate<Gguf> allowsInt8, Positions positions) throws IOException {
        LocalModel opened = LocalModel.open(
                environment,
                model,
                devices.provider(),
                threads.given(),
                devices.layers(),
                CacheSetting.of(cacheType),
                allowsInt8,
                maxContext(),
                (header, tokenizer, cache) -> {
                    int trained = Architectures.config(header).contextLength();
                    if (context != null && (context < 1 || context > trained)) {
                        throw new IllegalArgumentException(
                                "--context is " + context + ", allowed are 1.." + trained + " for this model");
                    }
                    long most = Math.min(maxContext(), positions.applyAsLong(header, tokenizer));
                    long experts = memoryOptions.limitExperts(
                            header,
                            expertBytes == null ? 0 : Amounts.bytes("--expert-bytes", expertBytes),
                            most,
                            cache);
                    memoryOptions.requireWholeModel(header, most, cache);
                    snapshots = memoryOptions.mostSnapshots(header, most, cache);
                    return experts;
                });
        opened.generator().limitSnapshots(snapshots);
        return opened;
    }

    /** 0 for one a core. */
    int threads() {
        return threads.given();
    }

    private int maxContext() {
        return context == null ? ModelConfig.MAX_CONTEXT : context;
    }

    /** How many positions of a model there is memory for. */
    int mostPositions(LocalModel model) {
        return memoryOptions.mostPositions(model.header(), model.cacheType(), snapshots);
    }

    boolean hasRoomForSibling(LocalModel model, Gguf sibling) {
        return memoryOptions.hasRoomForSibling(model.header(), sibling, model.cacheType());
    }

    /** Opens a draft model if there is memory for it beside that one, which was opened for so many positions. */
    LocalModel openDraft(Path draft, LocalModel model, long positions, boolean onCpu) throws IOException {
        return LocalModel.open(
                environment,
                new FoundModel(draft),
                onCpu ? KernelSettings.CPU : devices.provider(),
                threads.given(),
                SplitKernels.AS_MANY_AS_FIT,
                CacheSetting.AUTO,
                _ -> false,
                maxContext(),
                (header, _, _) -> {
                    memoryOptions.requireDraftFor(
                            model.header(), header, Math.min(maxContext(), positions), model.cacheType());
                    return 0;
                });
    }
}
