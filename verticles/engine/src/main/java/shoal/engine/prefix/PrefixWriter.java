package shoal.engine.prefix;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import shoal.bridge.kernel.CacheShape;
import shoal.core.prefix.PrefixHeader;

/** Writes a prefix file under a temporary name that only its owner may read. The file appears whole or not at all. */
public final class PrefixWriter implements AutoCloseable {
    public static final String UNFINISHED = ".unfinished";

    private final Path target;
    private final Path temporary;
    private final FileChannel channel;
    private final PrefixHeader header;
    private final ByteBuffer headerBytes;
    private final long[] partOffsets;

    public PrefixWriter(Path target, PrefixHeader header) throws IOException {
        this.target = target;
        this.header = header;
        headerBytes = header.toBytes();
        partOffsets = header.partOffsets();
        temporary = Files.createTempFile(target.toAbsolutePath().getParent(), ".", UNFINISHED);
        channel = FileChannel.open(temporary, StandardOpenOption.WRITE);
    }

    /** The size of the file that a header describes. */
    public static long sizeBytes(PrefixHeader header) {
        return header.toBytes().remaining()
                + header.partOffsets()[header.parts().size()];
    }

    PrefixHeader header() {
        return header;
    }

    /** Takes the pages of a file that begins at this position. */
    public KvPageCopyEndpoints.Writer pagesFrom(int from) {
        return pages -> {
            for (int part : KvStagingBuffer.pagedParts(pages.shape())) {
                write(part, (pages.first() - from) / CacheShape.PAGE_POSITIONS, pages.pages(), pages.layer(part));
            }
        };
    }

    /** The counterpart of {@link PrefixFile#read}. */
    void write(int part, int firstBlock, int count, MemorySegment source) throws IOException {
        ByteBuffer blocks = source.asByteBuffer();
        ByteBuffer sums = ByteBuffer.allocate(Integer.BYTES * count);
        int size = blocks.remaining() / count;
        for (int i = 0; i < count; i++) {
            sums.putInt(PrefixHeader.checksum(blocks.slice(i * size, size)));
        }
        long start = headerBytes.remaining() + partOffsets[part];
        write(sums.flip(), start + (long) Integer.BYTES * firstBlock);
        write(blocks, start + header.blockOffset(part, firstBlock));
    }

    private void write(ByteBuffer bytes, long offset) throws IOException {
        while (bytes.hasRemaining()) {
            channel.write(bytes, offset + bytes.position());
        }
    }

    /** Gives the file its name. It does not wait for the disk: what a power cut tears fails its checksums. */
    public void finish() throws IOException {
        write(headerBytes.duplicate(), 0);
        channel.close();
        Files.move(temporary, target, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
    }

    @Override
    public void close() throws IOException {
        try {
            channel.close();
        } finally {
            Files.deleteIfExists(temporary);
        }
    }
}
