package shoal.verticles.disk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AtomicFileTest {
    @TempDir
    Path folder;

    private List<Path> files() throws IOException {
        try (Stream<Path> all = Files.list(folder)) {
            return all.toList();
        }
    }

    @Test
    void writersOfOneFileDoNotDisturbEachOther() throws Exception {
        Path file = folder.resolve("note");
        List<String> texts = List.of("a".repeat(50_000), "b");
        List<Callable<Void>> writers = texts.stream()
                .<Callable<Void>>map(text -> () -> {
                    for (int i = 0; i < 500; i++) {
                        AtomicFile.write(file, text);
                        assertTrue(texts.contains(Files.readString(file)), "a reader has found a mixture");
                    }
                    return null;
                })
                .toList();
        try (var threads = Executors.newCachedThreadPool()) {
            for (Future<Void> writer : threads.invokeAll(writers)) {
                writer.get();
            }
        }
        assertEquals(List.of(file), files());
    }

    /** Workers are interrupted whenever a process ends, and some then save their state. */
    @Test
    void anInterruptedThreadStillWrites() throws IOException {
        Path file = folder.resolve("note");
        Thread.currentThread().interrupt();
        try {
            AtomicFile.write(file, "saved", AtomicFile.Option.DURABLE);
        } finally {
            assertTrue(Thread.interrupted());
        }
        assertEquals("saved", Files.readString(file));
    }

    @Test
    void aWriteThatFailsLeavesNothing() throws IOException {
        Path taken = Files.createDirectory(folder.resolve("note"));
        assertThrows(IOException.class, () -> AtomicFile.write(taken, "text"));
        assertEquals(List.of(taken), files());
    }

    @Test
    void aPrivateFileIsItsOwnersAlone() throws IOException {
        assumeTrue(folder.getFileSystem().supportedFileAttributeViews().contains("posix"), "it needs POSIX");
        Path file = Files.writeString(folder.resolve("note"), "public");
        AtomicFile.write(file, "private", AtomicFile.Option.OWNER_ONLY);
        assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(file)));
    }
}
