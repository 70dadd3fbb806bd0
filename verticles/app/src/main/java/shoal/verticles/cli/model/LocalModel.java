package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SplitKernels;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.MalformedException;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.engine.arch.Architectures;
import shoal.engine.expert.ExpertCache;
import shoal.engine.expert.PagedModel;
import shoal.engine.generate.HeaderCheck;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.model.ArrivingModel;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.cli.files.ModelArrival;
import shoal.verticles.environment.Environment;

/** A whole model opened in this process; owns file, kernels and generator. */
public final class LocalModel implements AutoCloseable {
    /** Looks at a model before it is opened. It throws if it finds something, and may be asked again with another cache. */
    interface Check {
        /** Returns the bytes that paged experts may take, or 0 to map them all. */
        long expertBytes(Gguf header, Tokenizer tokenizer, CacheType cache);
    }

    private final ModelFile file;
    private final Kernels kernels;
    private final @Nullable ExpertCache experts;
    private final LocalGenerator generator;

    private LocalModel(ModelFile file, Kernels kernels, @Nullable ExpertCache experts, LocalGenerator generator) {
        this.experts = experts;
        this.file = file;
        this.kernels = kernels;
        this.generator = generator;
    }

    /** @param kernelName a provider, or null or auto for the fastest; threads 0 for one a core */
    public static LocalModel open(Environment environment, Path model, @Nullable String kernelName, int threads)
            throws IOException {
        return open(
                environment,
                new FoundModel(model),
                kernelName,
                threads,
                SplitKernels.AS_MANY_AS_FIT,
                CacheSetting.AUTO,
                _ -> true,
                ModelConfig.MAX_CONTEXT,
                (_, _, _) -> 0);
    }

    /**
     * As above, if a look at the metadata and the tokenizer finds nothing against it. Only then do the tensors of an arriving model travel.
     *
     * @param deviceLayers how many layers devices take, or {@link SplitKernels#AS_MANY_AS_FIT}
     * @param allowsInt8 is asked if auto would mean int8 for this model, and it has no prefixes that were made with F16
     * @param maxContext most positions of a sequence; the model's own limit if that is less
     */
    static LocalModel open(
            Environment environment,
            FoundModel model,
            @Nullable String kernelName,
            int threads,
            int deviceLayers,
            CacheSetting setting,
            Predicate<Gguf> allowsInt8,
            int maxContext,
            Check check)
            throws IOException {
        ModelArrival arrival = model.arrival();
        ModelFile file = arrival == null ? ModelFile.open(model.path()) : null;
        Kernels kernels = null;
        ExpertCache experts = null;
        try {
            Gguf header = file != null
                    ? file.header()
                    : Objects.requireNonNull(arrival).header();
            Architectures.requireGenerator(header); // An unsupported model is reported first.
            HeaderCheck.requireWhole(header);
            Tokenizer tokenizer = Tokenizers.of(header);
            boolean choosesInt8 = setting.named() == null
                    && Architectures.prefersInt8(header)
                    && (arrival != null || !new MadePrefixes(environment).needF16(header, model.path()))
                    && allowsInt8.test(header);
            CacheType cache = setting.format(Architectures.layout(header), choosesInt8);
            long expertBytes = check.expertBytes(header, tokenizer, cache);
            kernels = kernels(kernelName, expertBytes > 0 || setting.needsProcessor(), threads, deviceLayers);
            if (choosesInt8 && !CacheType.allowInt8(kernels)) {
                // Only now is it known that a device computes, which keeps the larger cache.
                cache = CacheType.F16;
                expertBytes = check.expertBytes(header, tokenizer, cache);
                if (expertBytes > 0) {
                    Kernels device = kernels;
                    kernels = kernels(kernelName, true, threads, deviceLayers);
                    device.close();
                }
            }
            if (file == null) {
                file = Objects.requireNonNull(arrival).begin();
            }
            TensorSource source = source(environment, file, arrival, kernels);
            if (expertBytes > 0) {
                experts = LocalExperts.open(file, arrival, expertBytes);
                source = new PagedModel(source, experts);
            }
            LocalGenerator generator =
                    LocalGenerator.open(source, tokenizer, new StageSettings(kernels, maxContext, cache));
            if (experts != null) {
                environment.note(LocalExperts.plan(experts));
            }
            if (!generator.placement().isEmpty()) {
                environment.note(generator.placement());
            }
            generator.passedOver().forEach(note -> environment.note(ErrorLine.printable(note)));
            return new LocalModel(file, kernels, experts, generator);
        } catch (IOException | RuntimeException failure) {
            if (experts != null) {
                experts.close();
            }
            if (kernels != null) {
                kernels.close();
            }
            if (file != null) {
                file.close();
            }
            if (failure instanceof MalformedException malformed) {
                throw inFile(model.label(), malformed);
            }
            throw failure;
        }
    }

    Kernels kernels() {
        return kernels;
    }

    private static Kernels kernels(@Nullable String name, boolean needsProcessor, int threads, int deviceLayers) {
        String fastest = needsProcessor ? KernelSettings.CPU : null;
        return KernelChoice.open(new KernelSettings(
                        name == null || name.equals("auto") ? fastest : name,
                        threads == 0 ? KernelSettings.defaults().threads() : threads,
                        deviceLayers))
                .kernels();
    }

    private static TensorSource source(
            Environment environment, ModelFile file, @Nullable ModelArrival arrival, Kernels kernels) {
        if (arrival == null) {
            return file;
        }
        if (!kernels.readsWeightsInPlace()) {
            environment.note(
                    "A device copies all weights when it starts, so the model is fetched first. --device cpu answers while it arrives.");
        }
        return new ArrivingModel(file, arrival, kernels.readsWeightsInPlace());
    }

    /** Adds the file's name to an error, unless the message begins with it. */
    static MalformedException inFile(Path model, RuntimeException failure) {
        String message = String.valueOf(failure.getMessage());
        String name = model.toString();
        boolean isNamed = message.startsWith(name) || message.startsWith(model.getFileName() + ": ");
        return new MalformedException(isNamed ? message : name + ": " + message, failure);
    }

    /** The model's metadata. */
    public Gguf header() {
        return file.header();
    }

    /** What decides its bits. */
    public Arithmetic arithmetic() {
        return generator.arithmetic();
    }

    public CacheType cacheType() {
        return generator.onlyStage().cacheType();
    }

    /** Null if its experts are not paged. */
    @Nullable ExpertCounts expertCounts() {
        return experts == null ? null : experts.counts();
    }

    public LocalGenerator generator() {
        return generator;
    }

    static List<Integer> boxed(int[] values) {
        var list = new ArrayList<Integer>(values.length);
        for (int value : values) {
            list.add(value);
        }
        return list;
    }

    @Override
    public void close() {
        generator.close();
        if (experts != null) {

            experts.close();
        }
        kernels.close();
        file.close();
    }
}
