package shoal.verticles.service;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class PidFileTest {
    @Test
    void aProcessThatEndsWhileItsNoteIsReadDoesNotRun(@TempDir Path store) throws IOException {
        var startsAndEnds = CompletableFuture.runAsync(() -> {
            try {
                for (int i = 0; i < 5_000; i++) {
                    Files.writeString(store.resolve("running.json"), "{}");
                    PidFile.remove(store);
                }
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        });
        try {
            while (!startsAndEnds.isDone()) {
                assertEquals(Optional.empty(), PidFile.read(store));
            }
        } finally {
            startsAndEnds.join();
        }
    }
}
