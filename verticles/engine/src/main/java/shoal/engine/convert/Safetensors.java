package shoal.engine.convert;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.GgufReader;

/**
 * The tensors of one or more safetensors files. A file is an 8-byte length, a JSON header of that length, and the data, which the
 * header's tensors must cover without gap or overlap. Files are read, not mapped, so that resident memory stays small.
 */
final class Safetensors implements AutoCloseable {
    private static final int MAX_HEADER_BYTES = 16 << 20;
    private static final int BUFFER_BYTES = 128 << 10;
    private static final Map<String, GgmlType> FLOATS =
            Map.of("F32", GgmlType.F32, "F16", GgmlType.F16, "BF16", GgmlType.BF16);

    /** The buffers belong to the threads of one conversion, and are collected after them. */
    private static final ThreadLocal<ByteBuffer> BUFFER =
            ThreadLocal.withInitial(() -> ByteBuffer.allocateDirect(BUFFER_BYTES));

    private final List<FileChannel> channels = new ArrayList<>();
    private final List<Tensor> tensors = new ArrayList<>();

    /** The bytes of one file. */
    interface Content {
        /** Fills the buffer from this position on, and flips it. */
        void fill(ByteBuffer buffer, long position) throws IOException;
    }

    /**
     * @param shape the outermost dimension first, which is the reverse of GGUF's order
     * @param start the offset in the file, as is end
     */
    record Tensor(String name, String dtype, List<Long> shape, String file, Content content, long start, long end) {
        GgmlType type() {
            GgmlType type = FLOATS.get(dtype);
            if (type == null) {
                throw new MalformedException(file + ": tensor " + name + " is " + dtype
                        + "; the converter reads BF16, F16 and F32." + HfFileSelector.USE_ORIGINAL);
            }
            return type;
        }

        /** Reads count values from index first on. Any thread may call it. */
        void read(long first, int count, float[] into, int offset) throws IOException {
            GgmlType type = type();
            int width = type.blockBytes();
            ByteBuffer buffer = BUFFER.get();
            for (int done = 0; done < count; done += BUFFER_BYTES / width) {
                int values = Math.min(BUFFER_BYTES / width, count - done);
                content.fill(buffer.clear().limit(values * width), start + (first + done) * width);
                ScalarOperations.dequantizer(type)
                        .dequantise(MemorySegment.ofBuffer(buffer), 0, values, into, offset + done);
            }
        }
    }

    /** Adds the tensors of a file, which stays open until {@link #close}. */
    void open(Path path) throws IOException {
        String file = String.valueOf(path.getFileName());
        FileChannel channel = FileChannel.open(path);
        channels.add(channel);
        add(file, channel.size(), (buffer, position) -> fill(buffer, channel, position, file));
    }

    /** Adds the tensors of a file, and reads only its header. */
    void add(String file, long size, Content content) throws IOException {
        if (size < Long.BYTES) {
            throw damaged(file, "it ends after " + size + " bytes");
        }
        ByteBuffer length = ByteBuffer.allocate(Long.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        content.fill(length, 0);
        long headerBytes = length.getLong();
        long most = Math.min(MAX_HEADER_BYTES, size - Long.BYTES);
        if (headerBytes < 0 || headerBytes > most) {
            throw damaged(
                    file,
                    "it claims a header of " + Long.toUnsignedString(headerBytes) + " bytes, and at most " + most
                            + " are possible");
        }
        byte[] json = new byte[(int) headerBytes];
        content.fill(ByteBuffer.wrap(json), Long.BYTES);
        JsonValue header = JsonValue.parse("the header of " + file, json);
        long dataStart = Long.BYTES + headerBytes;
        var found = new ArrayList<Tensor>();
        for (String name : header.keys()) {
            if (!name.equals("__metadata__")) {
                found.add(tensor(name, header.get(name), file, content, dataStart));
            }
        }
        found.sort(Comparator.comparingLong(Tensor::start).thenComparingLong(Tensor::end));
        long covered = dataStart;
        for (Tensor tensor : found) {
            if (tensor.start != covered) {
                throw damaged(
                        file,
                        "tensor " + tensor.name + (tensor.start < covered ? " overlaps another" : " follows a gap"));
            }
            covered = tensor.end;
        }
        if (covered != size) {
            throw damaged(file, "its header describes " + covered + " bytes, and the file has " + size);
        }
        tensors.addAll(found);
    }

    private static Tensor tensor(String name, JsonValue entry, String file, Content content, long dataStart) {
        List<JsonValue> offsets = entry.get("data_offsets").elements();
        if (offsets.size() != 2) {
            throw entry.get("data_offsets").invalid("two offsets");
        }
        long start = offsets.getFirst().longInteger(0, Long.MAX_VALUE - dataStart);
        long end = offsets.getLast().longInteger(start, Long.MAX_VALUE - dataStart);
        List<Long> shape = entry.get("shape").elements().stream()
                .map(size -> size.longInteger(0, Integer.MAX_VALUE))
                .toList();
        String dtype = entry.get("dtype").text();
        GgmlType type = FLOATS.get(dtype);
        // A product of doubles cannot wrap around, and is exact up to 8 PiB.
        if (type != null
                && shape.stream().mapToDouble(Long::doubleValue).reduce(type.blockBytes(), (a, b) -> a * b)
                        != (double) (end - start)) {
            throw damaged(
                    file,
                    "tensor " + name + " has " + (end - start) + " bytes, which does not fit " + dtype + " of shape "
                            + entry.get("shape"));
        }
        return new Tensor(name, dtype, shape, file, content, dataStart + start, dataStart + end);
    }

    private static void fill(ByteBuffer buffer, FileChannel channel, long position, String file) throws IOException {
        while (buffer.hasRemaining()) {
            if (channel.read(buffer, position + buffer.position()) < 0) {
                throw damaged(file, "it ends after " + channel.size() + " bytes");
            }
        }
        buffer.flip();
    }

    private static MalformedException damaged(String file, String how) {
        return new MalformedException(file + " is incomplete or damaged: " + how + GgufReader.DAMAGED);
    }

    List<Tensor> tensors() {
        return tensors;
    }

    @Override
    public void close() throws IOException {
        for (FileChannel channel : channels) {
            channel.close();
        }
    }
}
