package shoal.engine.prefix;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import shoal.codec.base.MalformedException;
import shoal.core.prefix.PrefixHeader;

/** Reads a prefix file and checks each block that it reads. It is not mapped, since a file that shrinks would end the process. */
public final class PrefixFile implements AutoCloseable {
    private final Path path;
    private final FileChannel channel;
    private final PrefixHeader header;
    private final int headerBytes;
    private final long[] partOffsets;

    private PrefixFile(Path path, FileChannel channel) throws IOException {
        this.path = path;
        this.channel = channel;
        headerBytes = PrefixHeader.sizeOf(read(ByteBuffer.allocate(PrefixHeader.LEAD_BYTES), 0));
        header = PrefixHeader.read(read(ByteBuffer.allocate(headerBytes), 0));
        partOffsets = header.partOffsets();
        if (channel.size() != sizeBytes()) {
            throw new DamagedPrefixException(
                    path, "it has " + channel.size() + " bytes, and should have " + sizeBytes());
        }
    }

    /** @throws DamagedPrefixException if its header or its size is wrong */
    public static PrefixFile open(Path path) throws IOException {
        FileChannel channel = FileChannel.open(path, StandardOpenOption.READ);
        try {
            return new PrefixFile(path, channel);
        } catch (MalformedException damaged) {
            channel.close();
            throw new DamagedPrefixException(path, damaged.getMessage());
        } catch (IOException failure) {
            channel.close();
            throw failure;
        }
    }

    public PrefixHeader header() {
        return header;
    }

    public long sizeBytes() {
        return headerBytes + partOffsets[partOffsets.length - 1];
    }

    /** Fills the target with blocks of one size: some pages of a part, or one of its snapshots. */
    void read(int part, int firstBlock, int count, MemorySegment target) throws IOException {
        long start = headerBytes + partOffsets[part];
        ByteBuffer sums = read(ByteBuffer.allocate(Integer.BYTES * count), start + (long) Integer.BYTES * firstBlock);
        ByteBuffer blocks = read(target.asByteBuffer(), start + header.blockOffset(part, firstBlock));
        int size = blocks.remaining() / count;
        for (int i = 0; i < count; i++) {
            if (PrefixHeader.checksum(blocks.slice(i * size, size)) != sums.getInt()) {
                throw new DamagedPrefixException(
                        path,
                        "block " + (firstBlock + i) + " of layer "
                                + header.parts().get(part).layer() + " has a wrong checksum");
            }
        }
    }

    private ByteBuffer read(ByteBuffer target, long offset) throws IOException {
        while (target.hasRemaining()) {
            if (channel.read(target, offset + target.position()) < 0) {
                throw new DamagedPrefixException(path, "it is cut off");
            }
        }
        return target.flip();
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }
}
