package shoal.engine.arch;

import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.StageNeeds;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.TensorPlaces;
import shoal.engine.model.Architecture;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.Corrections;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Pooling;
import shoal.engine.model.Stage;
import shoal.engine.model.StageArithmetic;
import shoal.engine.model.StageMemory;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;
import shoal.engine.model.Weights;

/** Finds the architecture of a file, and opens its layers as a {@link Stage}. */
public final class Architectures {
    private Architectures() {}

    /** The families of safetensors checkpoints that can be converted. */
    public static List<CheckpointFamily> checkpointFamilies() {
        return Families.ALL.stream()
                .flatMap(each ->
                        each instanceof Convertible convertible ? convertible.checkpoints().stream() : Stream.empty())
                .distinct()
                .toList();
    }

    /** What {@code general.architecture} may be. */
    public static List<String> names() {
        return Families.ALL.stream().map(Architecture::name).toList();
    }

    /** @throws MalformedException if it is no model, or not supported, naming those that are */
    public static Architecture of(Gguf header) {
        String name = header.architecture();
        for (Architecture architecture : Families.ALL) {
            if (architecture.name().equals(name)) {
                return architecture;
            }
        }
        if (name.equals(TensorPlaces.DRAFT_FILE)) {
            throw new MalformedException(
                    "this file only drafts for a Gemma 4 model. Give it to that model: shoal cp MODEL NAME --draft FILE");
        }
        throw MalformedException.listing(
                "architecture " + name + " is not supported; supported are ",
                String.join(", ", names()) + ". " + NearestModel.advice(name));
    }

    /** The model's measures; a vocabulary file will do. */
    public static ModelConfig config(Gguf header) {
        return of(header).config(header);
    }

    /** Returns what the layers pass on and cache. A vocabulary file suffices. */
    public static ModelLayout layout(Gguf header) {
        return of(header).layout(config(header), MetadataKeys.of(header));
    }

    /** How the model embeds or ranks, or null if it generates text; a vocabulary file will do. */
    public static @Nullable Pooling pooling(Gguf header) {
        return Pooling.read(header, of(header).isEncoder());
    }

    /** @throws MalformedException if it is an embedding model or a reranker */
    public static void requireGenerator(Gguf header) {
        Pooling pooling = pooling(header);
        if (pooling != null) {
            throw new MalformedException(pooling.cannotGenerate());
        }
    }

    /** What a stage of these layers will take. */
    public static StageMemory memory(Gguf header, LayerRange range, CacheType wanted) {
        CacheType type = cacheType(header, wanted);
        return StageMemory.of(header, layout(header), range, type);
    }

    /** As {@link CacheSetting#prefersInt8}. Embeddings are stored and compared later, so their models keep their bits. */
    public static boolean prefersInt8(Gguf header) {
        return pooling(header) == null && CacheSetting.prefersInt8(LayerWeights.kind(header), layout(header));
    }

    /** An encoder keeps keys and values for one batch only, so rounding them would cost accuracy and save little. */
    private static CacheType cacheType(Gguf header, CacheType wanted) {
        return of(header).isEncoder() ? CacheType.F32 : wanted;
    }

    /** The program that {@link #open} would compile. */
    public static StageProgram program(TensorSource source, LayerRange range, StageSettings settings) {
        Gguf header = source.header();
        ModelConfig config = config(header);
        requireLayers(config, range);
        return of(header)
                .program(
                        config,
                        range,
                        new Weights(source, settings.kernels()),
                        Math.min(settings.maxContext(), config.contextLength()))
                .withCacheType(cacheType(header, settings.cacheType()));
    }

    private static void requireLayers(ModelConfig config, LayerRange range) {
        if (range.last() >= config.layers()) {
            throw new MalformedException(
                    "layers " + range + " are asked for, the model has 0-" + (config.layers() - 1));
        }
    }

    /**
     * Opens the layers of a range. The tensors stay mapped; nothing is read yet but vectors.
     *
     * @throws MalformedException naming the key or tensor that is missing, wrong, or not supported
     */
    public static Stage open(TensorSource source, LayerRange range, StageSettings settings) {
        config(source.header()); // Its refusals name the allowed values.
        return open(source, range, settings, Corrections.of(source.header()));
    }

    public static Stage open(TensorSource source, LayerRange range, StageSettings settings, Corrections corrections) {
        Gguf header = source.header();
        Architecture architecture = of(header);
        ModelConfig config = architecture.config(header);
        requireLayers(config, range);
        CacheType type = cacheType(header, settings.cacheType());
        ModelLayout layout = layout(header);
        int contextLength = Math.min(settings.maxContext(), config.contextLength());
        Weights weights = new Weights(source, settings.kernels(), corrections);
        StageProgram program = architecture.program(config, range, weights, contextLength);
        weights.requireAllTaken(range, StageExtras.blocks(header));
        StageMemory memory = StageMemory.of(header, layout, range, type).less(source.pagedOutBytes(range));
        Stage.Extras extras = new StageExtras(
                        source, layout, new StageSettings(settings.kernels(), contextLength, type))
                .of(range, weights);
        boolean isContextChosen = settings.maxContext() < ModelConfig.MAX_CONTEXT;
        var needs =
                new StageNeeds(isContextChosen ? contextLength : 0, contextLength, architecture.overflowsHalfSums());
        CompiledStage compiled = settings.kernels().compile(program.withCacheType(type), needs);
        Arithmetic arithmetic =
                StageArithmetic.of(settings.kernels(), compiled, range, header, contextLength, type, corrections);
        return new Stage(layout, range, compiled, contextLength, memory, source, pooling(header), extras, arithmetic);
    }
}
