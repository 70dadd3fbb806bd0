package shoal.engine.convert;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.function.DoubleUnaryOperator;
import java.util.function.LongUnaryOperator;
import java.util.stream.Stream;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;

/**
 * A tensor whose values are read from a checkpoint's when they are asked for, so rearranging it takes no memory.
 *
 * @param shape the outermost dimension first
 * @param stored those that it reads
 */
record TensorView(List<Long> shape, List<Safetensors.Tensor> stored, Reader reader) {
    /** Any thread may call it. */
    interface Reader {
        void read(long first, int count, float[] into, int offset) throws IOException;
    }

    static TensorView of(Safetensors.Tensor stored) {
        return new TensorView(stored.shape(), List.of(stored), stored::read);
    }

    static TensorView of(List<Float> values) {
        return new TensorView(List.of((long) values.size()), List.of(), (first, count, into, offset) -> {
            for (int i = 0; i < count; i++) {
                into[offset + i] = values.get((int) first + i);
            }
        });
    }

    /** Tensors of one shape, one after another. */
    static TensorView stack(List<TensorView> parts) {
        TensorView one = parts.getFirst();
        parts.forEach(part -> part.require(part.shape.equals(one.shape)));
        long each = one.size();
        return new TensorView(
                Stream.concat(Stream.of((long) parts.size()), one.shape.stream())
                        .toList(),
                parts.stream().flatMap(part -> part.stored.stream()).toList(),
                inRuns(
                        each,
                        (first, count, into, offset) ->
                                parts.get((int) (first / each)).reader.read(first % each, count, into, offset)));
    }

    /** A reader that asks the other for parts of single runs only. */
    private static Reader inRuns(long run, Reader within) {
        return (first, count, into, offset) -> {
            for (int done = 0; done < count; ) {
                int values = (int) Math.min(run - (first + done) % run, count - done);
                within.read(first + done, values, into, offset + done);
                done += values;
            }
        };
    }

    long size() {
        return shape.stream().reduce(1L, Math::multiplyExact);
    }

    /** Counts from the innermost dimension, which is 0. Further ones are 1. */
    long dimension(int index) {
        return index < shape.size() ? shape.reversed().get(index) : 1;
    }

    TensorView shaped(List<Long> other) {
        var view = new TensorView(other, stored, reader);
        require(view.size() == size());
        return view;
    }

    TensorView shaped(long... other) {
        return shaped(Arrays.stream(other).boxed().toList());
    }

    TensorView squeezed() {
        List<Long> sizes = shape.stream().filter(size -> size > 1).toList();
        return shaped(sizes.isEmpty() ? List.of(1L) : sizes);
    }

    /** Run i of so many values is this one's run source(i). */
    TensorView runs(long run, LongUnaryOperator source) {
        return new TensorView(
                shape,
                stored,
                inRuns(
                        run,
                        (first, count, into, offset) ->
                                reader.read(source.applyAsLong(first / run) * run + first % run, count, into, offset)));
    }

    /** The same for the rows of a matrix, or the values of a vector. */
    TensorView rows(LongUnaryOperator source) {
        return runs(shape.size() > 1 ? dimension(0) : 1, source);
    }

    /** Of each group of so many rows, some: (groups, count, columns). */
    TensorView rowsOfGroups(long group, long first, long count) {
        long columns = dimension(0);
        require(first + count <= group && count > 0 && size() % (group * columns) == 0);
        TensorView picked = rows(row -> row / count * group + first + row % count);
        return new TensorView(List.of(size() / columns / group, count, columns), stored, picked.reader);
    }

    /** The first or second half of each matrix's rows. */
    TensorView half(int which) {
        long rows = dimension(1) / 2;
        TensorView half = rowsOfGroups(2 * rows, which * rows, rows);
        return shape.size() > 2 ? half : half.shaped(rows, dimension(0));
    }

    /** Interleaves the two halves of each head's rows. */
    TensorView interleaved(int headSize) {
        require(shape.getFirst() % headSize == 0);
        return rows(row -> HfTensorMapper.storedRow(row, headSize));
    }

    /** Swaps the two innermost dimensions. */
    TensorView transposed() {
        require(shape.size() > 1);
        long rows = dimension(0);
        long columns = dimension(1);
        var swapped = new ArrayList<>(shape);
        Collections.swap(swapped, shape.size() - 1, shape.size() - 2);
        return new TensorView(swapped, stored, inRuns(rows * columns, (first, count, into, offset) -> {
            long start = first % (rows * columns);
            long top = start / columns;
            float[] column = new float[(int) ((start + count - 1) / columns - top + 1)];
            for (long at = 0; at < columns; at++) {
                reader.read(first - start + at * rows + top, column.length, column, 0);
                for (int row = 0; row < column.length; row++) {
                    long place = (top + row) * columns + at - start;
                    if (place >= 0 && place < count) {
                        into[offset + (int) place] = column[row];
                    }
                }
            }
        }));
    }

    /** llama.cpp's converter adds in half precision where the checkpoint is F16. */
    TensorView plusOne() {
        boolean isHalf = stored.getFirst().type() == GgmlType.F16;
        return map(value -> isHalf ? Float.float16ToFloat(Float.floatToFloat16((float) value + 1)) : (float) value + 1);
    }

    TensorView negatedExp() {
        return map(value -> -StrictMath.exp(value));
    }

    private TensorView map(DoubleUnaryOperator function) {
        return new TensorView(shape, stored, (first, count, into, offset) -> {
            reader.read(first, count, into, offset);
            for (int i = offset; i < offset + count; i++) {
                into[i] = (float) function.applyAsDouble(into[i]);
            }
        });
    }

    /** Refuses a shape that the settings do not allow. */
    void require(boolean fits) {
        if (!fits) {
            throw new MalformedException("tensor " + stored.getFirst().name() + " has the shape "
                    + stored.getFirst().shape() + ", which config.json does not imply." + HfTensorMapper.SAME_MODEL);
        }
    }
}
