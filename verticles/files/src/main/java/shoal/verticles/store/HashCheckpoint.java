package shoal.verticles.store;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Objects;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.verticles.disk.AtomicFile;

/**
 * How far a long hashing pass over a model has got, on disk, so that the next process goes on from there. All methods block.
 *
 * @param subject all that the state depends on, so that it serves no other pass
 */
public record HashCheckpoint(Path file, String subject) {
    /** Empty if none was saved, or it is damaged, or of another subject. */
    public byte[] load() throws IOException {
        try {
            byte[] saved = Files.readAllBytes(file);
            byte[] state = Arrays.copyOf(saved, Math.max(0, saved.length - Hash256.SIZE_BYTES));
            return Arrays.equals(saved, sealed(state)) ? state : new byte[0];
        } catch (NoSuchFileException none) {
            return new byte[0];
        }
    }

    public void save(byte[] state) throws IOException {
        Files.createDirectories(Objects.requireNonNull(file.getParent()));
        AtomicFile.write(file, ByteBuffer.wrap(sealed(state)), AtomicFile.Option.DURABLE);
    }

    public void delete() throws IOException {
        Files.deleteIfExists(file);
    }

    private byte[] sealed(byte[] state) {
        byte[] covered = new ByteWriter()
                .putSizedBytes(subject.getBytes(StandardCharsets.UTF_8))
                .putBytes(state)
                .toBytes();
        return new ByteWriter().putBytes(state).putHash(Hash256.sha256(covered)).toBytes();
    }
}
