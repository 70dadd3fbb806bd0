package shoal.bench.race;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.List;
import java.util.SplittableRandom;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.LayerRange;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/**
 * A model opened for measuring, as {@code llama-bench} measures: random tokens, a prompt in chunks with the logits behind their
 * last tokens; or tokens one by one, each with its logits.
 */
final class Engine implements AutoCloseable {
    private static final long SEED = 11;

    /** Tokens of a prompt that go into one batch, here as in llama-bench and shoal generate. */
    private static final int CHUNK = 512;

    private final ModelFile file;
    private final Kernels kernels;
    private final Stage stage;
    private final int threads;
    private SequenceMemory prefix;
    private @Nullable WeightReader reader;
    private double readBytesPerSecond = Double.NaN;
    private final Arena arena = Arena.ofShared();
    private MemorySegment logits;
    private final double loadSeconds;
    private final SplittableRandom random = new SplittableRandom(SEED);

    private Engine(ModelFile file, Kernels kernels, Stage stage, int threads, double loadSeconds) {
        this.threads = threads;
        this.file = file;
        this.kernels = kernels;
        this.stage = stage;
        this.loadSeconds = loadSeconds;
        prefix = stage.openSequence();
        logits = arena.allocate((long) stage.config().vocabulary() * Float.BYTES, 64);
    }

    /** @param provider of kernels, auto for the fastest */
    static Engine open(Path model, String provider, int threads, int context, CacheSetting setting) throws IOException {
        long started = System.nanoTime();
        ModelFile file = ModelFile.open(model);
        var settings = new KernelSettings(provider.equals("auto") ? null : provider, threads);
        Kernels kernels = provider.equals(CachedWeights.NAME)
                ? CachedWeights.open(threads)
                : KernelChoice.of(settings).provider().open(settings);
        var config = Architectures.config(file.header());
        CacheType cache = setting.format(
                Architectures.layout(file.header()),
                CacheType.allowInt8(kernels) && Architectures.prefersInt8(file.header()));
        Stage stage = Architectures.open(
                file,
                new LayerRange(0, config.layers() - 1),
                new StageSettings(kernels, Math.min(context, config.contextLength()), cache));
        return new Engine(file, kernels, stage, threads, (System.nanoTime() - started) / 1e9);
    }

    /** From nothing to a stage that takes a batch. */
    double loadSeconds() {
        return loadSeconds;
    }

    /** Their name, and the cache type unless it is f16. */
    String kernels() {
        return kernels.name()
                + (stage.cacheType() == CacheType.F16
                        ? ""
                        : " " + stage.cacheType().label());
    }

    /** The share of the file that this process has seen in pages of 2 MiB until now. */
    double largePages() {
        return file.largePageBytes() / (double) file.sizeBytes();
    }

    /** Tokens a second of a prompt of so many tokens. The longest one is kept for {@link #decode}. */
    double prefill(int tokens) {
        SequenceMemory sequence = stage.openSequence();
        long started = System.nanoTime();
        fill(sequence, tokens);
        double rate = tokens / ((System.nanoTime() - started) / 1e9);
        SequenceMemory shorter = tokens > prefix.length() ? prefix : sequence;
        prefix = shorter == prefix ? sequence : prefix;
        shorter.close();
        return rate;
    }

    /** The same behind depth tokens. */
    double prefill(int tokens, int depth) {
        try (SequenceMemory sequence = behind(depth)) {
            long started = System.nanoTime();
            fill(sequence, depth + tokens);
            return tokens / ((System.nanoTime() - started) / 1e9);
        }
    }

    /**
     * Decodes so many tokens, and after each only reads as many bytes of the weights as it has. Returns the reading's time over the
     * decoding's: the share of the memory's bandwidth that decode reaches.
     */
    double shareOfBandwidth(int tokens, double bytesPerToken) {
        double decoding = 0;
        double reading = 0;
        try (SequenceMemory sequence = stage.openSequence()) {
            for (int position = 0; position < tokens; position++) {
                long started = System.nanoTime();
                run(sequence, position, randomTokens(1), Batch.Wanted.LAST);
                decoding += (System.nanoTime() - started) / 1e9;
                reading += bytesPerToken / reader().read(bytesPerToken);
            }
        }
        readBytesPerSecond = tokens * bytesPerToken / reading;
        return reading / decoding;
    }

    /** During the last {@link #shareOfBandwidth}. */
    double readBytesPerSecond() {
        return readBytesPerSecond;
    }

    /** Reads all weights, which a peer's own copy of them may have pushed out of memory. Returns bytes a second. */
    double readAll() {
        return reader().read(file.sizeBytes());
    }

    private WeightReader reader() {
        if (reader == null) {
            reader = new WeightReader(file, threads);
        }
        return reader;
    }

    /** Tokens a second, one after the other, behind depth tokens. These are computed once and kept for the next call. */
    double decode(int tokens, int depth) {
        try (SequenceMemory sequence = behind(depth)) {
            long started = System.nanoTime();
            for (int position = depth; position < depth + tokens; position++) {
                run(sequence, position, randomTokens(1), Batch.Wanted.LAST);
            }
            return tokens / ((System.nanoTime() - started) / 1e9);
        }
    }

    /** The seconds of one step with the logits of all its tokens, behind depth tokens. */
    double step(int tokens, int depth) {
        long bytes = (long) tokens * stage.config().vocabulary() * Float.BYTES;
        if (logits.byteSize() < bytes) {
            logits = arena.allocate(bytes, 64);
        }
        try (SequenceMemory sequence = behind(depth)) {
            long started = System.nanoTime();
            run(sequence, depth, randomTokens(tokens), Batch.Wanted.ALL);
            return (System.nanoTime() - started) / 1e9;
        }
    }

    private SequenceMemory behind(int depth) {
        if (depth == 0) {
            return stage.openSequence();
        }
        if (prefix.resumePoint(Math.min(depth, prefix.length())) != Math.min(depth, prefix.length())) {
            prefix.truncate(0); // Windows and states cannot go back to there.
        }
        repeatFirstChunk(depth);
        fill(prefix, depth);
        return prefix.fork(depth);
    }

    /** Dense attention takes as long over any keys and values, and computing 16,000 positions would take many minutes. */
    private void repeatFirstChunk(int depth) {
        CacheShape shape = prefix.shape();
        if (depth - prefix.length() < 2 * CHUNK
                || shape.needsSnapshots()
                || shape.parts().stream().anyMatch(part -> part.kind() != CachePart.Kind.KEYS_AND_VALUES)) {
            return;
        }
        fill(prefix, CHUNK);
        prefix.truncate(CHUNK);
        while (prefix.length() < depth) {
            try (Arena copying = Arena.ofShared()) {
                var pages = KeyValuePages.allocate(shape, Math.min(CHUNK, depth - prefix.length()), copying);
                prefix.copyTo(pages);
                prefix.copyFrom(KeyValuePages.in(pages.sealed(), shape, prefix.length(), pages.positions()));
            }
        }
    }

    private void fill(SequenceMemory sequence, int length) {
        while (sequence.length() < length) {
            run(
                    sequence,
                    sequence.length(),
                    randomTokens(Math.min(CHUNK, length - sequence.length())),
                    Batch.Wanted.LAST);
        }
    }

    private int[] randomTokens(int count) {
        int[] tokens = new int[count];
        for (int i = 0; i < count; i++) {
            tokens[i] = random.nextInt(stage.config().vocabulary());
        }
        return tokens;
    }

    private void run(SequenceMemory sequence, int position, int[] tokens, Batch.Wanted wanted) {
        var batch = new Batch(
                List.of(new Batch.Slice(sequence, position, tokens.length, wanted)), new Batch.Input.Tokens(tokens));
        stage.run(batch, logits);
        float first = logits.get(ValueLayout.JAVA_FLOAT, 0);
        if (!Float.isFinite(first)) {
            throw new IllegalStateException("the logits are not finite: " + first);
        }
    }

    @Override
    public void close() {
        if (reader != null) {
            reader.close();
        }
        prefix.close();
        stage.close();
        kernels.close();
        file.close();
        arena.close();
    }
}
