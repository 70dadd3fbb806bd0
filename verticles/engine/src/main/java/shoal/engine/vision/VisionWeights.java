package shoal.engine.vision;

import java.util.Arrays;
import java.util.HashSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.host.HostEncoder;
import shoal.bridge.kernel.host.HostKernels;
import shoal.bridge.kernel.host.HostWeights;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.TensorSource;

/** A projector's sizes and tensors. Each tensor's shape is checked, and matrices stay where they are mapped. */
final class VisionWeights {
    private static final String REMEDY = "; use an mmproj file made by llama.cpp's converter";

    final int hidden;
    final int inner;
    final int heads;
    final int headSize;
    final int layers;
    final int projected;
    final float[] mean;
    final float[] deviation;
    private final float epsilon;
    private final TensorSource file;
    private final HostKernels kernels;
    private final HostEncoder encoder;
    private final Set<String> used = new HashSet<>();

    VisionWeights(TensorSource file, HostKernels kernels, boolean hasLayers) {
        this.file = file;
        this.kernels = kernels;
        encoder = kernels.encoder();
        Gguf header = file.header();
        hidden = ProjectorConfig.number(header, "embedding_length", 0, 1 << 13);
        inner = !hasLayers ? 0 : ProjectorConfig.number(header, "feed_forward_length", 0, 1 << 16);
        heads = !hasLayers ? 1 : ProjectorConfig.number(header, "attention.head_count", 0, hidden);
        headSize = hidden / heads;
        layers = !hasLayers ? 0 : ProjectorConfig.number(header, "block_count", 0, 100);
        projected = header.requiredInt("clip.vision.projection_dim");
        epsilon = header.requiredFloat("clip.vision.attention.layer_norm_epsilon");
        mean = header.requiredFloats("clip.vision.image_mean");
        deviation = header.requiredFloats("clip.vision.image_std");
        if (hidden % (4 * heads) != 0 || mean.length != Pixels.CHANNELS || deviation.length != Pixels.CHANNELS) {
            throw new MalformedException(
                    "a projector needs three colours, and heads whose size is a multiple of 4" + REMEDY);
        }
    }

    boolean has(String name) {
        return file.header().tensor(name) != null;
    }

    long columns(String name) {
        return file.header().requiredTensor(name).dimension(0);
    }

    /** A matrix with any number of rows. */
    HostWeights table(String name, int columns) {
        return matrix(
                name, Math.clamp(file.header().requiredTensor(name).elementCount() / columns, 1, 1 << 20), columns);
    }

    HostWeights matrix(String name, int rows, int columns) {
        TensorInfo tensor = file.header().requiredTensor(name);
        if (tensor.elementCount() != (long) rows * columns
                || (tensor.dimensions().size() == 2 && tensor.dimension(0) != columns)) {
            throw new MalformedException("tensor " + name + " has the shape " + tensor.dimensions() + ", expected is ["
                    + columns + ", " + rows + "]" + REMEDY);
        }
        used.add(name);
        return (HostWeights) kernels.prepare(tensor.type(), rows, columns, file.tensor(tensor));
    }

    float[] row(HostWeights table, int row) {
        return encoder.row(table, row);
    }

    float[] vector(String name, int size) {
        return row(matrix(name, 1, size), 0);
    }

    /** @param absent each value, if the file lacks the tensor */
    float[] vector(String name, int size, float absent) {
        return has(name) ? vector(name, size) : filled(size, absent);
    }

    Linear linear(String name, int rows, int columns) {
        return new Linear(
                matrix(name + ".weight", rows, columns),
                has(name + ".bias") ? vector(name + ".bias", rows) : null,
                limits(name + ".input"),
                limits(name + ".output"));
    }

    private Linear.@Nullable Limits limits(String name) {
        return has(name + "_min") || has(name + "_max")
                ? new Linear.Limits(
                        vector(name + "_min", 1, -Float.MAX_VALUE)[0], vector(name + "_max", 1, Float.MAX_VALUE)[0])
                : null;
    }

    Norm layerNorm(String name, int size) {
        return layerNorm(name, size, epsilon);
    }

    Norm layerNorm(String name, int size, float epsilon) {
        return new Norm(vector(name + ".weight", size), vector(name + ".bias", size), epsilon);
    }

    Norm rmsNorm(String name, int size) {
        return new Norm(vector(name + ".weight", size), null, epsilon);
    }

    /** Without weights. */
    Norm rmsNorm(int size) {
        return new Norm(filled(size, 1), null, epsilon);
    }

    private static float[] filled(int size, float value) {
        var values = new float[size];
        Arrays.fill(values, value);
        return values;
    }

    /** A tensor that nothing reads would mean wrong vectors, unless it belongs to the audio encoder. */
    void requireAllUsed() {
        for (TensorInfo tensor : file.header().tensors()) {
            if (!used.contains(tensor.name()) && !tensor.name().matches("(mm\\.)?a\\..*")) {
                throw new MalformedException(
                        "tensor " + tensor.name() + " is unknown in this kind of projector" + REMEDY);
            }
        }
    }
}
