package shoal.bench.experts;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;
import java.util.zip.CRC32C;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertRegistry;
import shoal.engine.arch.Architectures;
import shoal.engine.expert.DiskExperts;
import shoal.engine.expert.ExpertCache;
import shoal.engine.expert.PagedModel;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.verticles.inferencestage.StageRegistry;

/**
 * Shoal's side of the race in a process of its own. It is fed fixed tokens, as llama-bench is: a random model's own would soon repeat, and
 * so need few experts. It prints tokens a second, a checksum of all logits, and the bytes of experts read and wasted for each token.
 */
public final class PagingWorker {
    /** Tokens of the prompt that fills the memory first. */
    static final int PROMPT = 32;

    private static final int WARM_UP_ROUNDS = 4;

    private PagingWorker() {}

    /** Arguments: model, bytes for experts (0 to map them all), tokens. */
    public static void main(String[] arguments) throws IOException {
        long limit = Long.parseLong(arguments[1]);
        int tokens = Integer.parseInt(arguments[2]);
        try (ModelFile file = ModelFile.open(Path.of(arguments[0]));
                Kernels kernels = KernelChoice.open(new KernelSettings(
                                KernelSettings.CPU, KernelSettings.defaults().threads()))
                        .kernels();
                ExpertCache cache = limit == 0
                        ? null
                        : new ExpertCache(
                                ExpertRegistry.of(file.header()),
                                limit,
                                new DiskExperts(
                                        file,
                                        DiskExperts.outgrowsPageCache(
                                                file.sizeBytes(), limit, StageRegistry.machineMemoryBytes())));
                Stage stage = Architectures.open(
                        cache == null ? file : new PagedModel(file, cache),
                        Architectures.config(file.header()).allLayers(),
                        new StageSettings(kernels, PROMPT + tokens, CacheType.F16));
                var arena = Arena.ofConfined()) {
            MemorySegment logits = arena.allocate((long) Float.BYTES * stage.outputWidth());
            feed(stage, PROMPT, PROMPT, logits);
            // The JIT compilers warm up on the prompt's own tokens, which brings no expert that the rival's prompt does
            // not.
            for (int round = 0; round < (tokens < PROMPT ? 1 : WARM_UP_ROUNDS); round++) {
                feed(stage, PROMPT, 1, logits);
            }
            ExpertCounts before = cache == null ? ExpertCounts.NONE : cache.counts();
            long begun = System.nanoTime();
            long checksum = feed(stage, tokens, 1, logits);
            double rate = tokens * 1e9 / (System.nanoTime() - begun);
            ExpertCounts counts = cache == null ? before : cache.counts().since(before);
            System.out.println(
                    rate + " " + checksum + " " + counts.loadedBytes() / tokens + " " + counts.wastedBytes() / tokens);
        }
    }

    private static long feed(Stage stage, int tokens, int chunk, MemorySegment logits) {
        var checksum = new CRC32C();
        try (SequenceMemory sequence = stage.openSequence()) {
            for (int first = 0; first < tokens; first += chunk) {
                int[] ids = IntStream.range(first, first + chunk)
                        .map(position -> 100 + position % 400)
                        .toArray();
                stage.run(
                        new Batch(
                                List.of(new Batch.Slice(sequence, first, chunk, Batch.Wanted.LAST)),
                                new Batch.Input.Tokens(ids)),
                        logits);
                checksum.update(logits.asByteBuffer());
            }
        }
        return checksum.getValue();
    }
}
