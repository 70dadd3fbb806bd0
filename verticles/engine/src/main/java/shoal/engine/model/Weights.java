package shoal.engine.model;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ArrivingRows;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.PagedWeights;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.bridge.library.ScatteredReads;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.SplitPlanner;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.gguf.TensorPlaces;

/** Hands a source's tensors to kernels, each checked by name, shape and type first. */
public final class Weights {
    private static final ValueLayout.OfFloat FLOAT =
            ValueLayout.JAVA_FLOAT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);
    private static final ValueLayout.OfInt INT = ValueLayout.JAVA_INT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    /** Frequencies that old files repeat per layer are not needed. */
    private static final Pattern NEEDLESS = Pattern.compile("blk\\.[0-9]+\\.attn[._]rot_embd.*");

    private static final Pattern LAYER = Pattern.compile("^blk\\.[0-9]+\\.");

    private final TensorSource source;
    private final Kernels kernels;

    private final Set<String> taken = new HashSet<>();
    private final Set<String> kinds = new HashSet<>();

    private @Nullable Corrections corrections;

    public Weights(TensorSource source, Kernels kernels) {
        this.source = source;
        this.kernels = kernels;
    }

    public Weights(TensorSource source, Kernels kernels, Corrections corrections) {
        this(source, kernels);
        this.corrections = corrections;
    }

    public Corrections corrections() {
        if (corrections == null) {
            corrections = Corrections.of(header());
        }
        return corrections;
    }

    public Gguf header() {
        return source.header();
    }

    public boolean has(String name) {
        return source.header().tensor(name) != null;
    }

    /** A matrix (rows, columns), which a file writes as [columns, rows]. */
    public PreparedWeights matrix(String name, int rows, int columns) {
        return prepare(name, rows, columns, List.of((long) columns, (long) rows));
    }

    /** A {@link #matrix} in which tokens look up their rows. */
    public PreparedWeights embeddings(String name, int rows, int columns) {
        PreparedWeights table = matrix(name, rows, columns);
        TensorInfo tensor = header().requiredTensor(name);
        if (new TensorPlaces(header()).staysOnDisk(tensor)) {
            ScatteredReads.expect(source.place(tensor));
        }
        return table;
    }

    /** Rows firstRow .. firstRow + rows - 1 of a matrix (allRows, columns), as a matrix of their own. */
    public PreparedWeights matrixRows(String name, int allRows, int columns, int firstRow, int rows) {
        TensorInfo tensor = matrixTensor(name, List.of((long) columns, (long) allRows));
        return prepare(tensor, firstRow, rows, columns);
    }

    /** Experts' matrices one after another: (experts * rows, columns), which a file writes as [columns, rows, experts]. */
    public PreparedWeights stackedMatrix(String name, int experts, int rows, int columns) {
        int all;
        try {
            all = Math.multiplyExact(experts, rows);
        } catch (ArithmeticException tooMany) {
            throw new MalformedException(
                    "tensor " + name + ": " + experts + " experts of " + rows + " rows are too many", tooMany);
        }
        return prepare(name, all, columns, List.of((long) columns, (long) rows, (long) experts));
    }

    /** An F32 vector, for a program: if the tensor has not arrived yet, it is filled later. */
    public float[] vector(String name, int size) {
        return vector(name, List.of((long) size));
    }

    private float[] vector(String name, List<Long> dimensions) {
        TensorInfo tensor = vectorTensor(name, dimensions);
        float[] values = new float[Math.toIntExact(tensor.elementCount())];
        source.whenHere(tensor, bytes -> read(name, bytes, values));
        return values;
    }

    /** As {@link #vector}, times a factor. */
    public float[] vectorTimes(String name, int size, float factor) {
        float[] values = new float[size];
        source.whenHere(vectorTensor(name, List.of((long) size)), bytes -> {
            read(name, bytes, values);
            for (int i = 0; i < size; i++) {
                values[i] *= factor;
            }
        });
        return values;
    }

    /** As {@link #vector}, for values first .. first + count - 1 of a vector of this size. */
    public float[] vectorPart(String name, int size, int first, int count) {
        float[] part = new float[count];
        source.whenHere(vectorTensor(name, List.of((long) size)), bytes -> {
            float[] all = new float[size];
            read(name, bytes, all);
            System.arraycopy(all, first, part, 0, count);
        });
        return part;
    }

    /** As {@link #vector}, for a small tensor of any shape and type. It is (rows, columns) in the file, and transposed on request. */
    public float[] table(String name, int rows, int columns, boolean transposed) {
        TensorInfo tensor = matrixTensor(name, anyShape(name, rows, columns));
        float[] values = new float[Math.multiplyExact(rows, columns)];
        source.whenHere(tensor, bytes -> {
            float[] stored = new float[values.length];
            ScalarOperations.dequantizer(tensor.type()).dequantise(bytes, 0, stored.length, stored, 0);
            read(name, MemorySegment.ofArray(stored), values);
            for (int i = 0; transposed && i < values.length; i++) {
                values[i % columns * rows + i / columns] = stored[i];
            }
        });
        return values;
    }

    /** As {@link #table}, for one of its rows. */
    public float[] row(String name, int rows, int columns, int row) {
        TensorInfo tensor = matrixTensor(name, anyShape(name, rows, columns));
        float[] values = new float[columns];
        source.whenHere(tensor, bytes -> {
            float[] stored = new float[columns];
            ScalarOperations.dequantizer(tensor.type())
                    .dequantise(bytes.asSlice(row * tensor.type().sizeBytes(columns)), 0, columns, stored, 0);
            read(name, MemorySegment.ofArray(stored), values);
        });
        return values;
    }

    /** A matrix (rows, columns) whose rows a file may have in one dimension or in two. */
    public PreparedWeights matrixOfHeads(String name, int heads, int rows, int columns) {
        return header().requiredTensor(name).dimensions().size() > 2
                ? stackedMatrix(name, heads, rows, columns)
                : matrix(name, heads * rows, columns);
    }

    private List<Long> anyShape(String name, long rows, long columns) {
        TensorInfo tensor = header().requiredTensor(name);
        return tensor.elementCount() == rows * columns ? tensor.dimensions() : List.of(columns, rows);
    }

    /** As {@link #vector}, for a table (rows, columns) of integers from 0 to below a bound. */
    public float[] indices(String name, int rows, int columns, int bound) {
        TensorInfo tensor = checked(name, List.of((long) columns, (long) rows));
        if (tensor.type() != GgmlType.I32) {
            throw new MalformedException("tensor " + name + " has type " + tensor.type() + ", supported is I32");
        }
        float[] values = new float[Math.multiplyExact(rows, columns)];
        source.whenHere(tensor, bytes -> {
            for (int i = 0; i < values.length; i++) {
                int index = bytes.getAtIndex(INT, i);
                if (index < 0 || index >= bound) {
                    throw new MalformedException("tensor " + name + " has the value " + index + " at " + i
                            + "; the file is damaged" + GgufReader.DAMAGED);
                }
                values[i] = index;
            }
        });
        return values;
    }

    /** Allows a file to have a tensor on which no result depends. */
    public void ignore(String name) {
        taken.add(name);
    }

    /** Whether a program has asked for a tensor. */
    public boolean isTaken(String name) {
        return taken.contains(name);
    }

    /** An F32 vector whose numbers are needed now, null if there is no such tensor. */
    public float @Nullable [] optionalNumbers(String name, int size) {
        if (!has(name)) {
            return null;
        }
        TensorInfo tensor = vectorTensor(name, List.of((long) size));
        float[] values = new float[size];
        read(name, source.tensor(tensor), values);
        return values;
    }

    private TensorInfo vectorTensor(String name, List<Long> dimensions) {
        TensorInfo tensor = checked(name, dimensions);
        if (tensor.type() != GgmlType.F32) {
            throw new MalformedException("tensor " + name + " has type " + tensor.type() + ", supported is F32");
        }
        return tensor;
    }

    private static void read(String name, MemorySegment bytes, float[] values) {
        MemorySegment.copy(bytes, FLOAT, 0, values, 0, values.length);
        for (int i = 0; i < values.length; i++) {
            if (!Float.isFinite(values[i])) {
                throw new MalformedException("tensor " + name + " has the value " + values[i] + " at " + i
                        + "; the file is damaged" + GgufReader.DAMAGED);
            }
        }
    }

    /** As {@link #vector}, but returns null if there is no such tensor. It is an error if only other layers have it. */
    public float @Nullable [] optionalVector(String name, int size) {
        return isExpected(name) ? vector(name, size) : null;
    }

    /** Experts' vectors one after another, null as {@link #optionalVector}. */
    public float @Nullable [] optionalStackedVector(String name, int experts, int size) {
        return isExpected(name) ? vector(name, List.of((long) size, (long) experts)) : null;
    }

    /** Whether the file has this tensor, in this layer or in another. */
    public boolean isExpected(String name) {
        if (kinds.isEmpty()) {
            header().tensors().forEach(tensor -> kinds.add(kind(tensor.name())));
        }
        return kinds.contains(kind(name));
    }

    /** A tensor's name without its layer. */
    private static String kind(String name) {
        return LAYER.matcher(name).replaceFirst("");
    }

    /**
     * @param layerCount of the whole model, with its draft blocks
     * @throws MalformedException if a layer of the range has a tensor that no one asked for, or a tensor is of a layer past the last: the
     *     result would be wrong
     */
    public void requireAllTaken(LayerRange range, int layerCount) {
        for (TensorInfo tensor : header().tensors()) {
            String name = tensor.name();
            if ((range.contains(SplitPlanner.layerOf(name, layerCount)) || scalesTakenMatrix(name))
                    && !taken.contains(name)
                    && !NEEDLESS.matcher(name).matches()) {
                throw new MalformedException("tensor " + name + " has no place in architecture "
                        + header().architecture() + " as it is known here; this variant is not supported");
            }
        }
    }

    private boolean scalesTakenMatrix(String name) {
        return name.endsWith(".scale") && taken.contains(name.replaceFirst("scale$", "weight"));
    }

    private PreparedWeights prepare(String name, int rows, int columns, List<Long> dimensions) {
        return prepare(matrixTensor(name, dimensions), 0, rows, columns);
    }

    private PreparedWeights prepare(TensorInfo tensor, int firstRow, int rows, int columns) {
        PagedWeights paged = source.paged(tensor, rows, columns);
        if (paged != null) {
            if (!kernels.readsWeightsInPlace()) {
                throw new IllegalArgumentException(
                        "experts are paged on the CPU only, and the kernels are " + kernels.name()
                                + ". Set compute.device (--device) to cpu, or compute.expertBytes (--expert-bytes) to 0.");
            }
            return paged;
        }
        long rowBytes = tensor.type().sizeBytes(columns);
        MemorySegment bytes = source.place(tensor).asSlice(firstRow * rowBytes, rows * rowBytes);
        ArrivingRows arriving = source.arriving(tensor, firstRow, rowBytes);
        return arriving == null
                ? kernels.prepare(tensor.type(), rows, columns, bytes)
                : kernels.prepare(tensor.type(), rows, columns, bytes, arriving);
    }

    private TensorInfo matrixTensor(String name, List<Long> dimensions) {
        TensorInfo tensor = checked(name, dimensions);
        if (!kernels.supportedTypes().contains(tensor.type())) {
            throw new MalformedException(
                    "tensor " + name + " has type " + tensor.type() + ", which is not supported; supported are "
                            + kernels.supportedTypes().stream()
                                    .sorted()
                                    .map(GgmlType::name)
                                    .collect(Collectors.joining(", ")));
        }
        return tensor;
    }

    private TensorInfo checked(String name, List<Long> dimensions) {
        TensorInfo tensor = source.header().requiredTensor(name);
        taken.add(name);
        if (!withoutTrailingOnes(tensor.dimensions()).equals(withoutTrailingOnes(dimensions))) {
            boolean tokens = name.equals("token_embd.weight") || name.equals("output.weight");
            throw new MalformedException("tensor " + name + " has shape " + tensor.dimensions() + ", expected "
                    + dimensions
                    + (tokens
                            ? "; the vocabulary has " + dimensions.getLast() + " tokens"
                            : "; use another release, or convert the model anew"));
        }
        return tensor;
    }

    private static List<Long> withoutTrailingOnes(List<Long> dimensions) {
        int size = dimensions.size();
        while (size > 1 && dimensions.get(size - 1) == 1) {
            size--;
        }
        return dimensions.subList(0, size);
    }
}
