package shoal.engine.generate;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.Bounds;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.ShardKeys;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.gguf.VocabularyFile;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.Tokenizers;
import shoal.codec.text.jinja.TemplateException;
import shoal.engine.arch.Architectures;
import shoal.engine.model.AbsentTensors;
import shoal.engine.model.ModelFile;
import shoal.engine.model.ModelKeys;
import shoal.engine.model.OverlaidModel;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;

/** Finds from the header alone whether a model's layers can be built: every tensor's name, shape and type. */
public final class HeaderCheck {
    private HeaderCheck() {}

    /**
     * Builds all layers and drops them. No tensor of the file is read.
     *
     * @throws MalformedException as {@link Architectures#open}
     */
    public static void require(ModelFile sparse) {
        build(new Unread(sparse));
    }

    /** The same for the model with these overlays. */
    public static void require(ModelFile sparse, List<Path> overlays) throws IOException {
        build(OverlaidModel.of(sparse, overlays).over(new Unread(sparse)));
    }

    /**
     * Checks all that a header can tell, before any weight is downloaded.
     *
     * @return what the user should know though the model runs
     * @throws MalformedException if it cannot run
     */
    public static List<String> ofModel(Gguf header) {
        header.requireModel();
        requireLayers(header);
        Tokenizers.of(header);
        return Stream.concat(
                        unknownKeys(header).stream(),
                        Architectures.pooling(header) == null ? whyNoChat(header).stream() : Stream.empty())
                .toList();
    }

    /** As {@link #require(ModelFile)}, for a header that no file has yet. */
    public static void requireLayers(Gguf header) {
        var settings = new KernelSettings("scalar", 1);
        try (Kernels kernels = KernelChoice.of(settings).provider().open(settings)) {
            Architectures.open(
                            new AbsentTensors(header),
                            Architectures.config(header).allLayers(),
                            StageSettings.of(kernels))
                    .close();
        }
    }

    /** A sentence that names them, if there are any. */
    public static Optional<String> unknownKeys(Gguf header) {
        return Optional.of(ModelKeys.unknown(header))
                .filter(keys -> !keys.isEmpty())
                .map(keys -> "Shoal does not apply the model's " + (keys.size() == 1 ? "key " : "keys ")
                        + Bounds.abridge(String.join(", ", keys), 400)
                        + ", so its answers may be wrong. A newer Shoal may know more");
    }

    private static Optional<String> whyNoChat(Gguf header) {
        String remedy = ", so it completes texts but does not chat. A Modelfile's TEMPLATE gives it one";
        if (ChatTemplate.sourceIn(header) == null) {
            return Optional.of("the model has no chat template" + remedy);
        }
        try {
            ChatTemplate.of(header);
            return Optional.empty();
        } catch (TemplateException | MalformedException unreadable) {
            return Optional.of("the model's chat template cannot be read (" + unreadable.getMessage() + ")" + remedy);
        }
    }

    private static void build(TensorSource unread) {
        var settings = new KernelSettings(KernelSettings.CPU, 1);
        var all = new LayerRange(0, Architectures.config(unread.header()).layers() - 1);
        try (Kernels kernels = KernelChoice.of(settings).provider().open(settings)) {
            Architectures.open(unread, all, StageSettings.of(kernels)).close();
        }
    }

    /** @throws MalformedException if the file is one shard or the vocabulary file of a split model */
    public static void requireWhole(Gguf header) {
        boolean isVocabulary = VocabularyFile.isOne(header);
        if (isVocabulary || header.intValue(ShardKeys.SHARD_COUNT, 1) > 1) {
            throw new MalformedException("this is " + (isVocabulary ? "the vocabulary file" : "one shard")
                    + " of a split model; put its shards together with 'shoal join', or take the whole model");
        }
    }

    private record Unread(ModelFile file) implements TensorSource {
        @Override
        public Gguf header() {
            return file.header();
        }

        /** Only rotary factors are read while layers are built, and ones are valid factors. */
        @Override
        public MemorySegment tensor(TensorInfo tensor) {
            var ones = new float[Math.toIntExact(tensor.elementCount())];
            Arrays.fill(ones, 1);
            return MemorySegment.ofArray(ones);
        }

        @Override
        public MemorySegment place(TensorInfo tensor) {
            return file.placeOf(tensor);
        }

        @Override
        public void whenHere(TensorInfo tensor, Consumer<MemorySegment> reader) {}
    }
}
