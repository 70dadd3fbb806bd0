package shoal.bench.race;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.make.RandomBlocks;

/**
 * Writes a model of random weights and a tokenizer in distributed-llama's formats. Both files begin with a magic number, the header's
 * size, and pairs of a key and a value, all 32-bit and little-endian. A model's tensors follow in a fixed order without names. Its
 * Q40 has the blocks of GGUF's Q4_0.
 *
 * @param queries the width of all query heads together
 * @param keys the width of all key heads together
 */
record DllamaFiles(int layers, int hidden, int feedForward, int heads, int queries, int keys, int vocabulary) {
    /** A prompt of this letter has one token for each, and one that begins the text. */
    static final String LETTER = "a";

    private static final int MODEL_MAGIC = 0x0A00ABCD;
    private static final int TOKENIZER_MAGIC = 0x567124;
    private static final int LLAMA = 0xABCD00;
    private static final int SILU = 1;
    private static final int Q40 = 2;
    private static final int LONGEST_TOKEN = 16;
    private static final int BUFFER_BLOCKS = 1 << 18;

    /** @throws IOException unless the model's layers have Llama's seven matrices */
    static DllamaFiles shapedLike(Gguf model) throws IOException {
        TensorInfo queries = model.tensor("blk.0.attn_q.weight");
        TensorInfo keys = model.tensor("blk.0.attn_k.weight");
        TensorInfo gate = model.tensor("blk.0.ffn_gate.weight");
        if (queries == null
                || keys == null
                || gate == null
                || model.intValue(model.architecture() + ".expert_count", 0) > 0) {
            throw new IOException(
                    "only a dense model with Llama's matrices can be written for it; take --like llama-1b");
        }
        return new DllamaFiles(
                model.requiredInt(model.architecture() + ".block_count"),
                (int) queries.dimension(0),
                (int) gate.dimension(1),
                model.requiredInt(model.architecture() + ".attention.head_count"),
                (int) queries.dimension(1),
                (int) keys.dimension(1),
                (int) model.requiredTensor("token_embd.weight").dimension(1));
    }

    /** The format has this table in F32. A token reads one row of it. */
    long embeddingBytes() {
        return (long) Float.BYTES * vocabulary * hidden;
    }

    void writeModel(Path file, int context) throws IOException {
        int headSize = queries / heads;
        var random = new RandomBlocks(1);
        ByteBuffer buffer = ByteBuffer.allocateDirect(BUFFER_BLOCKS * GgmlType.Q4_0.blockBytes())
                .order(ByteOrder.LITTLE_ENDIAN);
        try (var out = FileChannel.open(file, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            write(out, header(MODEL_MAGIC, new int[][] {
                {0, 0}, // the version
                {1, LLAMA},
                {2, hidden},
                {3, feedForward},
                {4, layers},
                {5, heads},
                {6, keys / headSize},
                {9, vocabulary},
                {10, context},
                {11, SILU},
                {13, Q40},
                {19, headSize}
            }));
            var tensors = new Tensors(out, random, buffer);
            tensors.matrix(GgmlType.F32, vocabulary, hidden);
            for (int layer = 0; layer < layers; layer++) {
                tensors.matrix(GgmlType.Q4_0, queries, hidden);
                tensors.matrix(GgmlType.Q4_0, keys, hidden);
                tensors.matrix(GgmlType.Q4_0, keys, hidden); // values
                tensors.matrix(GgmlType.Q4_0, hidden, queries);
                tensors.matrix(GgmlType.Q4_0, feedForward, hidden); // gate
                tensors.matrix(GgmlType.Q4_0, hidden, feedForward);
                tensors.matrix(GgmlType.Q4_0, feedForward, hidden); // up
                tensors.norm(hidden);
                tensors.norm(hidden);
            }
            tensors.norm(hidden);
            tensors.matrix(GgmlType.Q4_0, vocabulary, hidden);
        }
    }

    /** A token is a score, a length and its bytes. The special ones come last, from the one that begins a text on. */
    void writeTokenizer(Path file) throws IOException {
        ByteBuffer header = header(TOKENIZER_MAGIC, new int[][] {
            {0, 1}, // the version
            {1, vocabulary},
            {2, LONGEST_TOKEN},
            {3, vocabulary - 1}, // the token that begins a text
            {10, 1} // It is added to each prompt.
        });
        ByteBuffer bytes = ByteBuffer.allocate(header.remaining() + vocabulary * (2 * Integer.BYTES + LONGEST_TOKEN))
                .order(ByteOrder.LITTLE_ENDIAN)
                .put(header);
        for (int id = 0; id < vocabulary; id++) {
            byte[] text = (id == 0 ? LETTER : "<" + id + ">").getBytes(StandardCharsets.US_ASCII);
            bytes.putFloat(0).putInt(text.length).put(text);
        }
        try (var out = Files.newOutputStream(file)) {
            out.write(bytes.array(), 0, bytes.position());
        }
    }

    private static ByteBuffer header(int magic, int[][] pairs) {
        int size = 2 * Integer.BYTES * (1 + pairs.length);
        ByteBuffer header = ByteBuffer.allocate(size)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(magic)
                .putInt(size);
        for (int[] pair : pairs) {
            header.putInt(pair[0]).putInt(pair[1]);
        }
        return header.flip();
    }

    private static void write(FileChannel out, ByteBuffer bytes) throws IOException {
        while (bytes.hasRemaining()) {
            out.write(bytes);
        }
    }

    private record Tensors(FileChannel out, RandomBlocks random, ByteBuffer buffer) {
        /** Its values keep the size of a vector, because infinite or subnormal activations would change the timing. */
        void matrix(GgmlType type, int rows, int columns) throws IOException {
            for (long left = type.sizeBytes((long) rows * columns); left > 0; left -= buffer.limit()) {
                buffer.clear().limit((int) Math.min(buffer.capacity(), left));
                random.fill(type, MemorySegment.ofBuffer(buffer), 1 / Math.sqrt(columns));
                write(out, buffer);
            }
        }

        void norm(int size) throws IOException {
            buffer.clear();
            for (int i = 0; i < size; i++) {
                buffer.putFloat(1);
            }
            write(out, buffer.flip());
        }
    }
}
