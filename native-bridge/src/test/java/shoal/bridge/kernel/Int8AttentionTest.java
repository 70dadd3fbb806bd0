package shoal.bridge.kernel;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/** Attention in integers, on inputs that are hard for it: close to floats, and the same bits however it is computed. */
@Tag("kernels")
class Int8AttentionTest {
    private static final int SIZE = 64;

    /** A row has a query, a key and a value. */
    private static final int WIDTH = 3 * SIZE;

    private static final int TOKENS = 1100;
    private static final Op.Scores PLAIN = Op.Scores.scaled(0.125f);

    /** Turns a normally distributed number into one of a row. */
    private interface Shape {
        double of(double normal, int position, int column);
    }

    private static Stream<Arguments> inputs() {
        return Stream.of(
                input("plain", PLAIN, 0.03, (x, _, _) -> x),
                input(
                        "keys with a large bias in a few channels",
                        PLAIN,
                        0.03,
                        (x, _, c) -> isKey(c) && c % 20 == 0 ? x + 300 : x),
                input("thin attention", PLAIN, 0.02, (x, _, c) -> c < SIZE ? x / 20 : x),
                // The first position has half of the weight and no value, and each other one a thousandth of its
                // weight.
                input(
                        "thin attention beside a sink",
                        PLAIN,
                        0.06,
                        (x, p, c) ->
                                c == 0 ? 8 : c < SIZE ? x / 20 : c == SIZE ? (p == 0 ? 7 : 0) : p == 0 ? 0 : 1 + x),
                input(
                        "scores that rise past any float's exponent",
                        PLAIN,
                        0.06,
                        (x, p, c) -> c == 0 ? 8 : c == SIZE ? p / 4.0 : x),
                input(
                        "all levels at their limit",
                        PLAIN,
                        0.03,
                        (x, _, c) -> c >= 2 * SIZE ? 1 : c % SIZE == 0 ? 3 * x : 0),
                input("values beyond F16", PLAIN, 0.03, (x, _, c) -> c >= 2 * SIZE ? 1e9 * x : x),
                input("queries and keys of zeros", PLAIN, 0.02, (x, _, c) -> c >= 2 * SIZE ? x : 0),
                input(
                        "a window, a cap and a sink",
                        new Op.Scores(0.25f, 1030, 3, new float[] {6}),
                        0.03,
                        (x, _, _) -> x),
                input("a short window", new Op.Scores(0.125f, 5, 0, null), 0.02, (x, _, _) -> x));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("inputs")
    void isCloseToFloats(String name, Op.Scores rule, double allowed, float[] rows) {
        float[] exact = attend("cpu", 1, CacheType.F32, rule, rows, TOKENS);
        float[] found = attend("cpu", 1, CacheType.INT8, rule, rows, TOKENS);
        double error = 0;
        double all = 0;
        for (int i = exact.length / 2; i < exact.length; i++) {
            error += Math.pow(found[i] - exact[i], 2);
            all += Math.pow(exact[i], 2);
        }
        assertEquals(0, Math.sqrt(error / all), allowed, name);
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("inputs")
    void neitherKernelsNorChunksNorThreadsChangeABit(String name, Op.Scores rule, double allowed, float[] rows) {
        float[] oracle = attend("scalar", 1, CacheType.INT8, rule, rows, TOKENS);
        for (int chunk : new int[] {1, 7, 555}) {
            for (String kernels : new String[] {"cpu", "vector"}) {
                assertArrayEquals(
                        oracle,
                        attend(kernels, 3, CacheType.INT8, rule, rows, chunk),
                        name + ", " + kernels + ", chunks of " + chunk);
            }
        }
    }

    @ParameterizedTest
    @CsvSource({"cpu, 64", "cpu, 128", "vector, 64", "vector, 128", "scalar, 64", "scalar, 128"})
    void whatIsNoNumberShowsOnlyFromItsPositionOn(String kernels, int column) {
        float[] rows = Arrays.copyOf(rows((x, _, _) -> x), 100 * WIDTH);
        float[] expected = attend(kernels, 1, CacheType.INT8, PLAIN, rows, 100);
        Arrays.fill(expected, 70 * SIZE, expected.length, Float.NaN);
        rows[70 * WIDTH + column] = Float.NaN;
        assertArrayEquals(expected, attend(kernels, 1, CacheType.INT8, PLAIN, rows, 100));
    }

    @Test
    void aPageKeepsNothingOfItsFormerOwner() {
        var shape = new CacheShape(1, 1, SIZE, CacheType.INT8);
        float[] rows = rows((x, _, _) -> x);
        var pages = new byte[2][(int) shape.pageBytes()];
        Arrays.fill(pages[1], (byte) -1);
        for (byte[] bytes : pages) {
            var page = MemorySegment.ofArray(bytes);
            for (int slot = 0; slot < 5; slot++) {
                Int8Page.storeKey(page, 0, slot, rows, slot, SIZE);
                Int8Page.storeValue(page, bytes.length / 2, slot, rows, slot, SIZE);
            }
        }
        shape.part(0).clearUnused(MemorySegment.ofArray(pages[1]), 0, 5, shape.type());
        assertArrayEquals(pages[0], pages[1]);
    }

    private static boolean isKey(int column) {
        return column / SIZE == 1;
    }

    private static Arguments input(String name, Op.Scores rule, double allowed, Shape shape) {
        return Arguments.of(name, rule, allowed, rows(shape));
    }

    private static float[] rows(Shape shape) {
        var random = new Random(1);
        var rows = new float[TOKENS * WIDTH];
        for (int i = 0; i < rows.length; i++) {
            rows[i] = (float) shape.of(random.nextGaussian(), i / WIDTH, i % WIDTH);
        }
        return rows;
    }

    private static float[] attend(
            String provider, int threads, CacheType cache, Op.Scores rule, float[] rows, int chunk) {
        var program = new StageProgram.Builder();
        Slot in = program.slot("in", WIDTH);
        Slot out = program.slot("out", SIZE);
        List<Slot> parts = Stream.of("queries", "keys", "values")
                .map(name -> program.slot(name, SIZE))
                .toList();
        for (int i = 0; i < parts.size(); i++) {
            program.add(new RowOp.Gather(List.of(new RowOp.Columns(in, i * SIZE, 0, SIZE)), 1, parts.get(i)));
        }
        program.add(new Op.Store(0, parts.get(1), parts.get(2))).add(new Op.Attention(0, parts.get(0), 1, rule, out));
        int tokens = rows.length / WIDTH;
        var result = new float[tokens * SIZE];
        try (Kernels kernels =
                        KernelChoice.open(new KernelSettings(provider, threads)).kernels();
                CompiledStage stage = kernels.compile(program.build(in, out, new CacheShape(1, 1, SIZE, cache)));
                SequenceMemory sequence = stage.openSequence(tokens)) {
            for (int at = 0; at < tokens; at += chunk) {
                stage.run(new StageBatch(
                        List.of(new StageBatch.Slice(sequence, at, Math.min(chunk, tokens - at))),
                        null,
                        MemorySegment.ofArray(rows).asSlice((long) Float.BYTES * at * WIDTH),
                        new int[0],
                        MemorySegment.ofArray(result).asSlice((long) Float.BYTES * at * SIZE)));
            }
        }
        return result;
    }
}
