package shoal.engine.vision;

import java.nio.FloatBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.EncoderDevice;
import shoal.bridge.kernel.EncoderRows;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.StageLostException;
import shoal.bridge.kernel.device.DeviceException;
import shoal.bridge.kernel.host.HostEncoder;
import shoal.bridge.kernel.host.HostEncoder.Chunk;
import shoal.bridge.kernel.host.HostEncoder.Rows;
import shoal.bridge.kernel.host.HostKernels;
import shoal.codec.base.MalformedException;
import shoal.engine.model.ModelFile;
import shoal.engine.model.TensorSource;

/**
 * A projector that runs on CPU kernels of its own, or on a device. The caller owns its file, which must outlive it. This class is not
 * thread-safe.
 */
public final class Projector implements AutoCloseable {
    private static final System.Logger LOG = System.getLogger(Projector.class.getName());

    private final ProjectorConfig config;
    private final HostKernels kernels;
    private final VisionWeights weights;
    private final PatchEmbedding embedding;
    private @Nullable EncoderDevice device;
    private final Runnable afterLayer;
    private volatile double done;

    /**
     * @param settings of CPU kernels
     * @throws MalformedException if the file is no projector that Shoal runs
     */
    public Projector(TensorSource file, KernelSettings settings) {
        config = ProjectorConfig.of(file.header());
        // No account of memory counts a projector, so only one layer of it is resident at a time.
        afterLayer = file instanceof ModelFile mapped ? mapped::releasePages : () -> {};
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

    /** Has a device compute the layers, as long as it can. The vectors then have that device's last digits. */
    public void use(@Nullable EncoderDevice offered) {
        device = embedding instanceof VisionTower ? offered : null;
    }

    /** Whether the device has computed all that was encoded since {@link #use}. */
    public boolean usesDevice() {
        return device != null;
    }

    /** The part of the present picture that is encoded, from 0 to 1. Any thread may ask. */
    public double progress() {
        return done;
    }

    /**
     * A vector for each token, row by row. The bits depend neither on the CPU's kernels nor on the number of threads.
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
        List<float[]> tiles = new ArrayList<>();
        List<Pixels> parts = tiling == null ? List.of(pixels) : tiling.tiles(pixels);
        for (Pixels tile : parts) {
            double before = (double) tiles.size() / parts.size();
            IntConsumer layersDone = layers -> done = before + (double) layers / weights.layers / parts.size();
            tiles.add(new Pass(new Patches(tile, config.patch(), config.merge()), cancelled, layersDone).run());
        }
        float[] vectors = joined(tiles);
        if (!isFinite(vectors)) {
            throw new MalformedException(
                    "the projector gives values that are no numbers; download it again, or take its BF16 file");
        }
        return vectors;
    }

    private static boolean isFinite(float[] values) {
        for (float value : values) {
            if (!Float.isFinite(value)) {
                return false;
            }
        }
        return true;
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
        private final IntConsumer layersDone;

        private final float[] stream;
        private final float[] queries;
        private final float[] vectors;

        Pass(Patches patches, BooleanSupplier cancelled, IntConsumer layersDone) {
            this.layersDone = layersDone;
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
            PatchRope rope = tower.rope(patches);
            step(chunk -> save(tower.embed(patches, chunk), stream, chunk));
            if (device != null) {
                try {
                    runOn(device, tower, rope);
                    return vectors;
                } catch (DeviceException | StageLostException failure) {
                    LOG.log(
                            System.Logger.Level.WARNING,
                            "the CPU encodes this picture, because " + failure.getMessage());
                    device = null;
                }
            }
            try (HostEncoder.Attention attention =
                    encoder.attention(patches.count(), weights.heads, weights.headSize)) {
                for (int layer = 0; layer < weights.layers; layer++) {
                    layersDone.accept(layer);
                    layer(tower, rope, layer, attention);
                    afterLayer.run();
                }
            }
            return vectors;
        }

        /** It leaves the host's stream as it is, so that the CPU can start over. */
        private void runOn(EncoderDevice on, VisionTower tower, @Nullable PatchRope rope) {
            try (var encoding = on.begin(stream, weights.hidden, rope == null ? null : rope.rotation())) {
                for (int next = 0; next < weights.layers; next++) {
                    requireWanted();
                    int layer = next;
                    layersDone.accept(layer);
                    encoding.compute(graph -> {
                        VisionTower.Heads heads = tower.heads(layer, graph.stream());
                        EncoderRows attended = graph.attend(
                                heads.queries(), heads.keys(), heads.values(), weights.heads, tower.scoreScale());
                        EncoderRows rows = tower.finish(layer, graph.stream(), attended);
                        tower.project(
                                layer,
                                rows,
                                (tokens, part) -> graph.read(
                                        tokens,
                                        values -> output(
                                                values, values.length / tokens.width(), tokens.width(), 0, part)));
                        return rows;
                    });
                }
            }
            if (!isFinite(vectors)) {
                throw new DeviceException("the device has computed no finite numbers");
            }
        }

        private void layer(VisionTower tower, @Nullable PatchRope rope, int layer, HostEncoder.Attention attention) {
            step(chunk -> {
                VisionTower.Heads heads = tower.heads(layer, new CpuRows(load(stream, chunk)));
                if (rope != null) {
                    rope.turn(CpuRows.of(heads.queries()), chunk.first());
                    rope.turn(CpuRows.of(heads.keys()), chunk.first());
                }
                save(CpuRows.of(heads.queries()), queries, chunk);
                attention.store(chunk.first(), CpuRows.of(heads.keys()), CpuRows.of(heads.values()));
            });
            step(chunk -> {
                var attended = new CpuRows(attention.attend(load(queries, chunk), tower.scoreScale()));
                EncoderRows rows = tower.finish(layer, new CpuRows(load(stream, chunk)), attended);
                save(CpuRows.of(rows), stream, chunk);
                tower.project(
                        layer,
                        rows,
                        (tokens, part) -> output(CpuRows.of(tokens), chunk.first() / patches.perToken(), part));
            });
        }

        private void step(Consumer<Chunk> work) {
            encoder.forEachChunk(patches.count(), patches.perToken(), chunk -> {
                requireWanted();
                work.accept(chunk);
            });
        }

        private void requireWanted() {
            if (cancelled.getAsBoolean()) {
                throw new CancellationException("reading the picture was stopped");
            }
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
            output(tokens.values(), tokens.count(), tokens.width(), firstToken, part);
        }

        private void output(float[] rows, int count, int width, int firstToken, int part) {
            for (int i = 0; i < count; i++) {
                System.arraycopy(
                        rows, i * width, vectors, (firstToken + i) * config.vectorWidth() + part * width, width);
            }
        }
    }

    @Override
    public void close() {
        kernels.close();
    }
}
