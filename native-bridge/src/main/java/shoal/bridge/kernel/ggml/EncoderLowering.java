package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.EncoderDevice;
import shoal.bridge.kernel.EncoderRows;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PreparedWeights;
import shoal.codec.gguf.GgmlType;

/** Turns one layer of a picture's encoder into nodes. Its sums are wide, since towers trained in BF16 exceed the range of F16. */
final class EncoderLowering implements EncoderDevice.Layer, AutoCloseable {
    private static final int MOST_CONSTANTS = 64;
    private static final int MOST_TENSORS = 256 + MOST_CONSTANTS + FlashAttention.mostTensors(Integer.MAX_VALUE);

    private final Backend device;
    private final Tensor stream;
    private final GgmlEncoding.@Nullable Angles angles;
    private final OneOffGraph graph;
    private final Tensors tensors;
    private final StageWeights weights;
    private final Map<Tensor, Consumer<float[]>> readers = new LinkedHashMap<>();

    EncoderLowering(Backend device, Backend host, Tensor stream, GgmlEncoding.@Nullable Angles angles) {
        this.device = device;
        this.stream = stream;
        this.angles = angles;
        graph = new OneOffGraph(device, host, MOST_TENSORS);
        tensors = graph.tensors;
        weights = new StageWeights(device, MOST_CONSTANTS);
    }

    @Override
    public EncoderRows stream() {
        return new Node(stream);
    }

    @Override
    public EncoderRows attend(EncoderRows queries, EncoderRows keys, EncoderRows values, int heads, float scale) {
        var flash = new FlashAttention(tensors, device.launchFlops, Op.Scores.scaled(scale), (_, _) -> {});
        var all = new Pass.Range(0, (int) stream.size(1));
        int size = queries.width() / heads;
        Tensor attended = flash.attend(
                rotate(of(queries)),
                all,
                heads,
                new FlashAttention.Context(
                        flash.byHead(tensors.cast(rotate(of(keys)), GgmlType.F16), all, 0, size, heads),
                        flash.byHead(tensors.cast(of(values), GgmlType.F16), all, 0, size, heads),
                        null,
                        null));
        return new Node(regroup(attended, queries.width()));
    }

    private Tensor rotate(Tensor rows) {
        if (angles == null) {
            return rows;
        }
        int distance = angles.distance();
        Tensor pairs = regroup(rows, 2L * distance);
        Tensor partners = tensors.concat(
                List.of(
                        tensors.copy(tensors.columns(pairs, distance, distance)),
                        tensors.copy(tensors.columns(pairs, 0, distance))),
                0);
        long size = angles.cos().size(0);
        long[] byHead = Tensors.shape(size, rows.size(0) / size, rows.size(1));
        Tensor turned = tensors.apply(
                Fn.ADD,
                tensors.apply(Fn.MUL, tensors.reshape(rows, byHead), angles.cos()),
                tensors.apply(Fn.MUL, tensors.reshape(partners, byHead), angles.sin()));
        return regroup(turned, rows.size(0));
    }

    @Override
    public void read(EncoderRows rows, Consumer<float[]> reader) {
        readers.put(graph.result(of(rows)), reader);
    }

    /** Computes the layer, and replaces the stream by its result. */
    void compute(EncoderRows next, Workspaces workspaces) {
        Tensor result = graph.result(of(next));
        weights.load();
        graph.compute(workspaces, () -> {
            Transfers.within(device.ggml, result, 0, stream, 0, stream.count());
            readers.forEach((rows, reader) -> {
                float[] values = new float[Math.toIntExact(rows.count())];
                Transfers.copy(device.ggml, rows, 0, MemorySegment.ofArray(values), false);
                reader.accept(values);
            });
        });
    }

    private static Tensor of(EncoderRows rows) {
        return ((Node) rows).tensor;
    }

    private Tensor regroup(Tensor tensor, long width) {
        return tensors.reshape(tensor, width, tensor.count() / width);
    }

    private Tensor combine(Fn function, Tensor tensor, float[] numbers) {
        return tensors.apply(function, tensor, weights.numbers(numbers, numbers.length));
    }

    @Override
    public void close() {
        graph.close();
        weights.close();
    }

    private final class Node implements EncoderRows {
        private final Tensor tensor;

        Node(Tensor tensor) {
            this.tensor = tensor;
        }

        @Override
        public int width() {
            return (int) tensor.size(0);
        }

        @Override
        public EncoderRows copy(int width) {
            return new Node(regroup(tensor, width));
        }

        @Override
        public EncoderRows times(PreparedWeights matrix, MemorySegment bytes) {
            var shared = new Matrix(matrix.type(), matrix.rows(), matrix.columns(), GgmlStage.unconfined(bytes));
            return new Node(tensors.product(weights.matrix(shared, 1), tensor));
        }

        @Override
        public EncoderRows normalise(float[] factors, float @Nullable [] bias, float epsilon) {
            Tensor runs = tensors.apply(bias == null ? Fn.RMS_NORM : Fn.NORM, regroup(tensor, factors.length), epsilon);
            runs = combine(Fn.MUL, runs, factors);
            return new Node(regroup(bias == null ? runs : combine(Fn.ADD, runs, bias), width()));
        }

        @Override
        public EncoderRows pool(int rows, float factor, float[] bias, float[] scale) {
            Tensor groups = tensors.swap(tensors.reshape(tensor, width(), rows, tensor.size(1) / rows), 0);
            Tensor sums = tensors.linear(regroup(tensors.sumRows(groups), width()), factor, 0);
            Tensor less = tensors.linear(weights.numbers(bias, bias.length), -1, 0);
            return new Node(combine(Fn.MUL, tensors.apply(Fn.ADD, sums, less), scale));
        }

        @Override
        public EncoderRows add(EncoderRows other) {
            return new Node(tensors.apply(Fn.ADD, of(other), tensor));
        }

        @Override
        public EncoderRows add(float[] bias) {
            return new Node(combine(Fn.ADD, tensor, bias));
        }

        @Override
        public EncoderRows clamp(float min, float max) {
            return new Node(tensors.clamp(tensor, min, max));
        }

        @Override
        public EncoderRows gelu() {
            return new Node(tensors.apply(Fn.GELU, tensor));
        }

        @Override
        public EncoderRows gate(EncoderRows up) {
            return new Node(tensors.gate(tensor, of(up), Op.Gating.GELU));
        }
    }
}
