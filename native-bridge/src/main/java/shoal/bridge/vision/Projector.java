package shoal.bridge.vision;

import java.nio.FloatBuffer;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.host.HostEncoder;
import shoal.bridge.kernel.host.HostEncoder.Chunk;
import shoal.bridge.kernel.host.HostEncoder.Rows;
import shoal.bridge.kernel.host.HostKernels;
import shoal.bridge.model.TensorSource;
import shoal.codec.base.MalformedException;

/**
 * A projector that runs on CPU kernels of its own. The caller owns its file, which must outlive it. This class is not
 * thread-safe.
 */
public final class Projector implements AutoCloseable {
    private final ProjectorConfig config;
    private final HostKernels kernels;
    private final VisionWeights weights;
    private final PatchEmbedding embedding;

    /**
     * @param settings of CPU kernels
     * @throws MalformedException if the file is no projector that Shoal runs
     */
    public Projector(TensorSource file, KernelSettings settings) {
        config = ProjectorConfig.of(file.header());
        kernels = (HostKernels) KernelChoice.of(settings).provider().open(settings);
        try {
            weights = new VisionWeights(file, kernels, config.kind() != ProjectorKind.GEMMA4UV);
            int patchValues = Pixels.CHANNELS * config.patch() * config.patch();
            embedding = switch (config.kind()) {
                case QWEN3VL_MERGER -> new Qwen3VlTower(weights, patchValues);
                case GEMMA4V -> new Gemma4Tower(weights, patchValues, config.merge() * config.merge());
                case GEMMA4UV -> new Gemma4Embedding(weights, patchValues);
                case IDEFICS3 -> {
                    int perToken = config.merge() * config.merge();
                    yield new Idefics3Tower(
                            weights, patchValues, config.maxSide() * config.maxSide() * perToken, perToken);
                }
            };
            weights.requireAllUsed();
        } catch (RuntimeException failure) {
            kernels.close();
            throw failure;
        }
    }

    /**
     * Uses the CPU's fastest kernels.
     *
     * @param threads 0 for one per core
     */
    public Projector(TensorSource file, int threads) {
        this(
                file,
                new KernelSettings(
                        KernelSettings.CPU,
                        threads == 0 ? KernelSettings.defaults().threads() : threads));
    }

    public ProjectorConfig config() {
        return config;
    }

    /**
     * A vector for each token, row by row. The bits depend neither on the kernels nor on the number of threads.
     *
     * @param pixels as {@link ProjectorConfig#resize} gives them
     * @param cancelled is polled often, by any thread
     * @throws CancellationException once it returns true
     */
    public float[] encode(Pixels pixels, BooleanSupplier cancelled) {
        Tiling tiling = config.tiling();
        if (tiling == null ? !fits(pixels) : !tiling.fits(pixels)) {
            throw new MalformedException("a picture of " + pixels.width() + " × " + pixels.height()
                    + " pixels was not resized for this projector");
        }
        float[] vectors = joined((tiling == null ? List.of(pixels) : tiling.tiles(pixels))
                .stream()
                        .map(each -> new Pass(new Patches(each, config.patch(), config.merge()), cancelled).run())
                        .toList());
        for (float value : vectors) {
            if (!Float.isFinite(value)) {
                throw new MalformedException(
                        "the projector gives values that are no numbers; download it again, or take its BF16 file");
            }
        }
        return vectors;
    }

    private boolean fits(Pixels pixels) {
        int side = config.tokenSide();
        return pixels.width() % side == 0
                && pixels.height() % side == 0
                && pixels.width() * pixels.height() <= Math.max(side * side, config.maxPixels())
                && Math.max(pixels.width(), pixels.height()) <= side * config.maxSide();
    }

    private static float[] joined(List<float[]> parts) {
        if (parts.size() == 1) {
            return parts.getFirst();
        }
        FloatBuffer all = FloatBuffer.allocate(parts.size() * parts.getFirst().length);
        parts.forEach(all::put);
        return all.array();
    }

    /** One picture or tile on its way through the layers. */
    private final class Pass {
        private final HostEncoder encoder = kernels.encoder();
        private final Patches patches;
        private final BooleanSupplier cancelled;

        private final float[] stream;
        private final float[] queries;
        private final float[] vectors;

        Pass(Patches patches, BooleanSupplier cancelled) {
            this.patches = patches;
            this.cancelled = cancelled;

            stream = new float[patches.count() * weights.hidden];
            queries = new float[stream.length];
            vectors = new float[Math.multiplyExact(patches.count() / patches.perToken(), config.vectorWidth())];
        }

        float[] run() {
            if (!(embedding instanceof VisionTower tower)) {
                step(chunk -> output(embedding.embed(patches, chunk), chunk.first(), 0));
                return vectors;
            }
            var rope = new PatchRope(weights.headSize, tower.ropeBase(), Math.max(patches.rows(), patches.columns()));
            step(chunk -> save(tower.embed(patches, chunk), stream, chunk));
            try (HostEncoder.Attention attention =
                    encoder.attention(patches.count(), weights.heads, weights.headSize)) {
                for (int layer = 0; layer < weights.layers; layer++) {
                    layer(tower, rope, layer, attention);
                }
            }
            return vectors;
        }

        private void layer(VisionTower tower, PatchRope rope, int layer, HostEncoder.Attention attention) {
            step(chunk -> {
                VisionTower.Heads heads = tower.heads(layer, load(stream, chunk));
                tower.turn(rope, heads.queries(), patches, chunk.first());
                tower.turn(rope, heads.keys(), patches, chunk.first());
                save(heads.queries(), queries, chunk);
                attention.store(chunk.first(), heads.keys(), heads.values());
            });
            step(chunk -> {
                Rows rows = load(stream, chunk);
                tower.finish(layer, rows, attention.attend(load(queries, chunk), tower.scoreScale()));
                save(rows, stream, chunk);
                tower.project(
                        layer, rows, chunk, (tokens, part) -> output(tokens, chunk.first() / patches.perToken(), part));
            });
        }

        private void step(Consumer<Chunk> work) {
            encoder.forEachChunk(patches.count(), patches.perToken(), chunk -> {
                if (cancelled.getAsBoolean()) {
                    throw new CancellationException("reading the picture was stopped");
                }
                work.accept(chunk);
            });
        }

        private Rows load(float[] all, Chunk chunk) {
            Rows rows = chunk.scratch().take(chunk.count(), weights.hidden);
            System.arraycopy(all, chunk.first() * weights.hidden, rows.values(), 0, rows.size());
            return rows;
        }

        private void save(Rows rows, float[] all, Chunk chunk) {
            System.arraycopy(rows.values(), 0, all, chunk.first() * weights.hidden, rows.size());
        }

        private void output(Rows tokens, int firstToken, int part) {
            int width = tokens.width();
            for (int i = 0; i < tokens.count(); i++) {
                System.arraycopy(
                        tokens.values(),
                        i * width,
                        vectors,
                        (firstToken + i) * config.vectorWidth() + part * width,
                        width);
            }
        }
    }

    @Override
    public void close() {
        kernels.close();
    }
}
