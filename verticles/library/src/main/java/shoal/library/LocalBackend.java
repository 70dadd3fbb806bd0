package shoal.library;

import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.ReentrantLock;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.MalformedException;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.HeaderCheck;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Pooling;
import shoal.engine.model.StageSettings;
import shoal.library.ShoalException.Reason;

/** A model in this process. It owns the mapped file and the kernels. */
abstract sealed class LocalBackend implements Backend permits LocalChat, LocalEmbeddings {
    /** What a model of either kind stands on. */
    record Parts(ModelFile file, Tokenizer tokenizer, StageSettings settings, int parallel) {}

    final Parts parts;

    /** The kernels take one caller at a time. The lock is fair, so calls that give it up between tokens take turns. */
    final ReentrantLock compute = new ReentrantLock(true);

    LocalBackend(Parts parts) {
        this.parts = parts;
    }

    static LocalBackend open(
            Path path, KernelSettings wanted, CacheSetting cache, int contextLength, int parallel, int conversations) {
        ModelFile file = null;
        Kernels kernels = null;
        LocalBackend backend = null;
        try {
            file = ModelFile.open(path);
            Pooling pooling = Architectures.pooling(file.header());
            HeaderCheck.requireWhole(file.header());
            Tokenizer tokenizer = Tokenizers.of(file.header());
            kernels = KernelChoice.open(wanted).kernels();
            CacheType format = cache.format(
                    Architectures.layout(file.header()),
                    CacheType.allowInt8(kernels) && Architectures.prefersInt8(file.header()));
            var parts = new Parts(file, tokenizer, new StageSettings(kernels, contextLength, format), parallel);
            backend = pooling == null ? new LocalChat(parts, conversations) : new LocalEmbeddings(parts, pooling);
            return backend;
        } catch (IOException | MalformedException unusable) {
            String why = String.valueOf(unusable.getMessage());
            if (path.startsWith("hf.co")) {
                why += ". For a model on the hub, write a file first: shoal convert " + path + " model.gguf";
            }
            boolean isNamed = why.contains(String.valueOf(path.getFileName()));
            throw new ShoalException(Reason.NO_MODEL, isNamed ? why : path + ": " + why, unusable);
        } finally {
            if (backend == null && kernels != null) {
                kernels.close();
            }
            if (backend == null && file != null) {
                file.close();
            }
        }
    }

    /** Platform threads, because a kernel would pin the carrier of a virtual one. */
    @Override
    public final ExecutorService newThreads() {
        return Executors.newFixedThreadPool(
                parts.parallel(),
                Thread.ofPlatform()
                        .name("shoal-call-", 1)
                        .daemon()
                        .inheritInheritableThreadLocals(false)
                        .factory());
    }

    final String name() {
        return String.valueOf(parts.file().paths().getFirst().getFileName());
    }

    abstract void closeModel();

    @Override
    public final void close() {
        closeModel();
        parts.settings().kernels().close();
        parts.file().close();
    }
}
