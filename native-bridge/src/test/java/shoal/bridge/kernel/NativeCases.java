package shoal.bridge.kernel;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.ByteArrayOutputStream;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.FloatBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.Set;
import shoal.bridge.hash.ScalarChunks;
import shoal.bridge.kernel.ffm.InstructionSet;
import shoal.bridge.kernel.ffm.Layout;
import shoal.bridge.kernel.host.AttentionBlock;
import shoal.bridge.kernel.host.CachedRows;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.ElementMap;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.host.HostOperations;
import shoal.bridge.kernel.host.HostSequence;
import shoal.bridge.kernel.host.HostWeights;
import shoal.bridge.kernel.host.RecurrenceBlock;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.codec.gguf.GgmlType;

/** The plain loops, who write down what they were asked and what they answered, as src/test/c/agree.c reads it. */
final class NativeCases implements HostOperations {
    /** Emulators are slow, so only one store in so many is a case. The number is odd, so that all slots of a page have their turn. */
    private static final int SAMPLED_STORES = 37;

    private final ScalarOperations scalar = new ScalarOperations();
    private final ByteArrayOutputStream cases = new ByteArrayOutputStream();
    private final List<String> names = new ArrayList<>();
    private final List<float[]> answers = new ArrayList<>();
    private final InstructionSet level;
    private int stores;

    NativeCases(InstructionSet level) {
        this.level = level;
    }

    /** All cases: their number, then each; little-endian. */
    byte[] bytes() {
        return ByteBuffer.allocate(Integer.BYTES + cases.size())
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(names.size())
                .put(cases.toByteArray())
                .array();
    }

    /** Compares what agree.c wrote with the answers. */
    void check(byte[] output, long seed) {
        FloatBuffer found =
                ByteBuffer.wrap(output).order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer();
        for (int i = 0; i < answers.size(); i++) {
            float[] answer = new float[Math.min(found.remaining(), answers.get(i).length)];
            found.get(answer);
            assertArrayEquals(answers.get(i), answer, level + ", " + names.get(i) + ", seed " + seed);
        }
        assertEquals(0, found.remaining());
    }

    private void add(int... numbers) {
        ByteBuffer bytes = ByteBuffer.allocate(Integer.BYTES * numbers.length).order(ByteOrder.LITTLE_ENDIAN);
        bytes.asIntBuffer().put(numbers);
        cases.writeBytes(bytes.array());
    }

    private void add(float[] numbers, int from, int size) {
        ByteBuffer bytes = ByteBuffer.allocate(Float.BYTES * size).order(ByteOrder.LITTLE_ENDIAN);
        bytes.asFloatBuffer().put(numbers, from, size);
        cases.writeBytes(bytes.array());
    }

    /** A product of all rows. */
    void product(HostWeights w, float[] values, int tokens) {
        float[] out = new float[tokens * w.rows()];
        try (var alone = new ComputePool(1)) {
            HostBuffer x = HostBuffer.of(w.columns(), values);
            scalar.prepare(w, x, tokens, alone, 1);
            scalar.multiply(w, 0, w.rows(), x, tokens, out, w.rows(), 0);
        }
        byte[] bytes = w.bytes().toArray(ValueLayout.JAVA_BYTE);
        add(
                0,
                w.type().id(),
                w.rows(),
                w.columns(),
                tokens,
                bytes.length,
                w.type().blockValues() == 1
                        ? 0
                        : 1 + ActivationScale.of(w.type()).ordinal(),
                Layout.of(level, w.type(), w.columns(), tokens).ordinal());
        cases.writeBytes(bytes);
        add(values, 0, values.length);
        names.add(w.type() + ": " + w.rows() + " rows of " + w.columns() + " times " + tokens + " tokens");
        answers.add(out);
    }

    /** All gatings, and the sum of squares of what they are multiplied with. */
    void elements(float[] gates, float[] up) {
        int size = gates.length;
        float[] answer = new float[Op.Gating.values().length * size + 1];
        int at = 0;
        for (Op.Gating gating : Op.Gating.values()) {
            float[] gated = gates.clone();
            scalar.gate(gated, up, gating, 0, size);
            System.arraycopy(gated, 0, answer, at, size);
            at += size;
        }
        answer[at] = scalar.sumOfSquares(up, 0, size);
        add(2, size);
        add(gates, 0, size);
        add(up, 0, size);
        names.add("gates and squares of " + size);
        answers.add(answer);
    }

    /** Element-wise functions, recurrences and latent attention. All operands come from one array of values up to a bound. */
    void hybrid(int size, int tokens, float bound, Random random) {
        int heads = 15; // The kernels take eight, four, two or one at a time.
        float[] values = new float[size * (size + tokens + heads)];
        short[] halves = new short[values.length];
        for (int i = 0; i < values.length; i++) {
            values[i] = random.nextFloat(-bound, bound);
            halves[i] = Float.floatToFloat16(values[i]);
        }
        add(3, size, tokens, heads, values.length);
        add(values, 0, values.length);
        cases.writeBytes(MemorySegment.ofArray(halves).toArray(ValueLayout.JAVA_BYTE));
        var answer = FloatBuffer.allocate(2 * ((size - 1) * ElementMap.values().length + size * (tokens + heads)));
        for (ElementMap function : ElementMap.values()) {
            float[] out = Arrays.copyOf(values, 2 * (size - 1));
            scalar.map(function, 0.125f, 2, values, 3, values, 7, out, 0, size - 1, 2);
            answer.put(out);
        }
        try (Arena arena = Arena.ofConfined()) {
            var head = new Slot(0, "head", size);
            var rate = new Slot(1, "rate", 1);
            for (boolean deltaRule : new boolean[] {false, true}) {
                var op = new CacheOp.Recurrence(0, head, head, head, rate, rate, size, false, deltaRule, head);
                MemorySegment state = arena.allocateFrom(ValueLayout.JAVA_FLOAT, Arrays.copyOf(values, size * size));
                float[] out = new float[tokens * size];
                scalar.recur(new RecurrenceBlock(op, 0, 0, tokens, values, values, values, values, values, state, out));
                answer.put(out);
            }
            for (var rows : List.of(new CachedRows(false), new CachedRows(true))) {
                MemorySegment page = rows.halves()
                        ? arena.allocateFrom(ValueLayout.JAVA_SHORT, halves)
                        : arena.allocateFrom(ValueLayout.JAVA_FLOAT, values);
                for (int row = 0; row < tokens; row++) {
                    rows.add(page, 4L * row);
                }
                float[] scores = new float[heads * tokens];
                float[] out = new float[heads * size];
                scalar.scoreRows(rows, 1, size, values, 0, heads, scores);
                scalar.sumRows(rows, 1, size, scores, heads, out, 0);
                answer.put(out);
            }
        }
        names.add("hybrid layers of " + size + ", " + tokens + " tokens");
        answers.add(answer.array());
    }

    /** SHA-256 against the JDK's, or BLAKE3. @param variant as in hash.h */
    void hashes(boolean blake3, int variant, int count, int length, Random random) throws NoSuchAlgorithmException {
        byte[] messages = new byte[count * length];
        random.nextBytes(messages);
        add(4, blake3 ? 1 : 0, variant, count, length);
        cases.writeBytes(messages);
        ByteBuffer hashes = ByteBuffer.allocate(32 * count);
        if (blake3) {
            hashes.put(ScalarChunks.values(messages, count));
        } else {
            var sha256 = MessageDigest.getInstance("SHA-256");
            for (int i = 0; i < count; i++) {
                sha256.update(messages, i * length, length);
                hashes.put(sha256.digest());
            }
        }
        names.add((blake3 ? "BLAKE3" : "SHA-256") + " by variant " + variant + " of " + count + " times " + length
                + " bytes");
        answers.add(MemorySegment.ofArray(hashes.array()).toArray(ValueLayout.JAVA_FLOAT_UNALIGNED));
    }

    /** The answer is the page's bytes, one in each number, since some of their words are no numbers. */
    @Override
    public void store(Int8Page.Row row) {
        if (++stores % SAMPLED_STORES != 0) {
            scalar.store(row);
            return;
        }
        int bytes = (int) (row.heads() * HostSequence.PAGE_POSITIONS * Int8Page.headBytes(row.size()));
        List<MemorySegment> halves =
                List.of(row.page().asSlice(row.keysAt(), bytes), row.page().asSlice(row.valuesAt(), bytes));
        add(5, row.slot(), row.heads(), row.size(), bytes);
        halves.forEach(half -> cases.writeBytes(half.toArray(ValueLayout.JAVA_BYTE)));
        add(row.keys(), row.from(), row.heads() * row.size());
        add(row.values(), row.from(), row.heads() * row.size());
        scalar.store(row);
        float[] answer = new float[2 * bytes];
        for (int i = 0; i < answer.length; i++) {
            answer[i] = Byte.toUnsignedInt(halves.get(i / bytes).get(ValueLayout.JAVA_BYTE, i % bytes));
        }
        names.add("int8 keys and values of " + row.size() + " in slot " + row.slot());
        answers.add(answer);
    }

    @Override
    public void attend(AttentionBlock block) {
        HostSequence sequence = block.sequence();
        CacheShape shape = sequence.shape();
        int first = block.first(0) / HostSequence.PAGE_POSITIONS;
        int pages = (block.end(block.count() - 1) - 1) / HostSequence.PAGE_POSITIONS + 1 - first;
        int floats = (block.rows() - 1) * block.stride() + block.heads() * shape.headSize();
        float[] sinks = block.rule().sinks();
        add(
                1,
                sequence.format().ordinal(),
                (int) sequence.keysOffset(block.layer(), block.kvHead()),
                (int) sequence.valuesOffset(block.layer(), block.kvHead()),
                shape.headSize(),
                block.firstPosition(),
                block.rows(),
                block.heads(),
                block.stride(),
                block.rule().window(),
                pages,
                (int) shape.pageBytes(),
                sinks == null ? 0 : block.heads(),
                floats);
        add(new float[] {block.rule().scale(), block.rule().softCap()}, 0, 2);
        if (sinks != null) {
            add(sinks, block.firstHead(), block.heads());
        }
        add(block.queries(), block.start(), floats);
        for (int i = 0; i < pages; i++) {
            MemorySegment page = sequence.page((first + i) * HostSequence.PAGE_POSITIONS);
            cases.writeBytes(page.toArray(ValueLayout.JAVA_BYTE));
        }
        scalar.attend(block);
        float[] answer = new float[floats];
        for (int i = 0; i < block.count(); i++) {
            System.arraycopy(block.out(), block.offset(i), answer, block.offset(i) - block.start(), shape.headSize());
        }
        names.add("attention over " + sequence.format() + ", heads of " + shape.headSize() + ", " + block.rows()
                + " rows, " + block.rule());
        answers.add(answer);
    }

    @Override
    public Set<GgmlType> types() {
        return scalar.types();
    }

    @Override
    public void prepare(HostWeights w, HostBuffer x, int tokens, ComputePool pool, int pieces) {
        scalar.prepare(w, x, tokens, pool, pieces);
    }

    @Override
    public void multiply(
            HostWeights w,
            int firstRow,
            int rowCount,
            HostBuffer x,
            int tokens,
            float[] out,
            int outStride,
            int outColumn) {
        scalar.multiply(w, firstRow, rowCount, x, tokens, out, outStride, outColumn);
    }

    @Override
    public void dequantiseRow(HostWeights w, int row, float[] out, int outOffset) {
        scalar.dequantiseRow(w, row, out, outOffset);
    }

    @Override
    public float sum(float[] values, int offset, int size) {
        return scalar.sum(values, offset, size);
    }

    @Override
    public float sumOfSquares(float[] values, int offset, int size) {
        return scalar.sumOfSquares(values, offset, size);
    }

    @Override
    public void gate(float[] gate, float[] up, Op.Gating gating, int from, int to) {
        scalar.gate(gate, up, gating, from, to);
    }
}
