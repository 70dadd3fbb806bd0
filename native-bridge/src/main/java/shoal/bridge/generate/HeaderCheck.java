package shoal.bridge.generate;

import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.function.Consumer;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.model.ModelFile;
import shoal.bridge.model.StageSettings;
import shoal.bridge.model.TensorSource;
import shoal.bridge.model.arch.Architectures;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;

/** Finds from the header alone whether a model's layers can be built: every tensor's name, shape and type. */
public final class HeaderCheck {
    private HeaderCheck() {}

    /**
     * Builds all layers and drops them. No tensor of the file is read.
     *
     * @throws shoal.codec.base.MalformedException as {@link Architectures#open}
     */
    public static void require(ModelFile sparse) {
        var settings = new KernelSettings(KernelSettings.CPU, 1);
        var all = new LayerRange(0, Architectures.config(sparse.header()).layers() - 1);
        try (Kernels kernels = KernelChoice.of(settings).provider().open(settings)) {
            Architectures.open(new Unread(sparse), all, StageSettings.of(kernels))
                    .close();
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
