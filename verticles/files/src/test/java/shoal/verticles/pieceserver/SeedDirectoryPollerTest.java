package shoal.verticles.pieceserver;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SeedDirectoryPollerTest {
    @TempDir
    Path directory;

    private final List<String> notes = new ArrayList<>();

    @Test
    void findsModelsAsOtherProgramsLayThemDownAndReportsTheRestOnce() throws IOException {
        Path first = write("publisher/one-GGUF/Model.GGUF", 5);
        Path second = write("publisher/two-GGUF/Model.GGUF", 6);
        write("models--a--b/blobs/0f3a", 7);
        Path readme = write("models--a--b/snapshots/c1/README.md", 1);
        Path linked = Files.createSymbolicLink(readme.resolveSibling("b.gguf"), Path.of("../../blobs/0f3a"));
        Path dangling = Files.createSymbolicLink(readme.resolveSibling("c.gguf"), Path.of("../../blobs/gone"));
        Files.createSymbolicLink(directory.resolve("publisher/up"), directory);
        Path hidden = write("publisher/._Model.gguf", 5);
        Path empty = write("publisher/empty.gguf", 0);
        var watch = new SeedDirectoryPoller(List.of(), List.of(), directory, notes::add);
        assertEquals(List.of(linked, first, second), watch.first().settled());
        Path later = write("new/folder/later.Gguf", 5);
        nothing(watch, SeedDirectoryPoller.STILL_LOOKS);
        assertEquals(List.of(later), watch.look().settled());
        assertEquals(
                List.of(
                        "not seeded, because it is empty: " + empty,
                        "not seeded, because the link leads nowhere: " + dangling,
                        "not seeded, because the name begins with a dot: " + hidden,
                        "not seeded, because the name does not end in .gguf: " + readme),
                notes);
    }

    @Test
    void whatIsThereAtFirstIsSettledAndToldOnce() throws IOException {
        Path file = write("shard-0.gguf", 5);
        write("notes.txt", 5);
        write(".shard-1.gguf", 5);
        write("empty.gguf", 0);
        Files.createDirectory(directory.resolve("folder.gguf"));
        Path loop = directory.resolve("loop.gguf");
        Files.createSymbolicLink(loop, loop);
        var watch = new SeedDirectoryPoller(List.of(), List.of(), directory, notes::add);
        assertEquals(new SeedDirectoryPoller.Change(List.of(file), List.of()), watch.first());
        nothing(watch, 5);
    }

    @Test
    void aFileThatGrowsSettlesOnlyWhenItStandsStill() throws IOException {
        var watch = new SeedDirectoryPoller(List.of(), List.of(), directory, notes::add);
        watch.first();
        Path file = write("shard-0.gguf", 1);
        for (int i = 0; i < 10; i++) {
            nothing(watch, SeedDirectoryPoller.STILL_LOOKS);
            Files.write(file, new byte[1], StandardOpenOption.APPEND);
        }
        nothing(watch, SeedDirectoryPoller.STILL_LOOKS);
        assertEquals(new SeedDirectoryPoller.Change(List.of(file), List.of()), watch.look());
        nothing(watch, 5);
    }

    @Test
    void aReplacedFileIsToldAgainAndADeletedOneIsGone() throws IOException {
        Path file = write("shard-0.gguf", 5);
        var watch = new SeedDirectoryPoller(List.of(), List.of(), directory, notes::add);
        watch.first();
        write("shard-0.gguf", 6);
        nothing(watch, SeedDirectoryPoller.STILL_LOOKS);
        assertEquals(new SeedDirectoryPoller.Change(List.of(file), List.of()), watch.look());
        write("shard-0.gguf", 7);
        nothing(watch, 1);
        Files.delete(file);
        assertEquals(new SeedDirectoryPoller.Change(List.of(), List.of(file)), watch.look());
        nothing(watch, 5);
    }

    @Test
    void aDirectoryThatIsMadeLaterIsSeen() throws IOException {
        var watch =
                new SeedDirectoryPoller(List.of(directory.resolve("later"), directory), List.of(), null, notes::add);
        watch.first();
        nothing(watch, 1);
        Files.createDirectory(directory.resolve("later"));
        Path file = write("later/shard-0.gguf", 5);
        nothing(watch, SeedDirectoryPoller.STILL_LOOKS);
        assertEquals(List.of(file), watch.look().settled());
    }

    @Test
    void aSingleFileOfAnyNameIsWatchedTooAndOnlyThatOne() throws IOException {
        Path file = write("model.bin", 5);
        write("other.bin", 5);
        var watch = new SeedDirectoryPoller(List.of(), List.of(file), null, notes::add);
        assertEquals(List.of(file), watch.first().settled());
        write("model.bin", 6);
        nothing(watch, SeedDirectoryPoller.STILL_LOOKS);
        assertEquals(List.of(file), watch.look().settled());
        Files.delete(file);
        assertEquals(List.of(file), watch.look().gone());
        write("model.bin", 6);
        nothing(watch, SeedDirectoryPoller.STILL_LOOKS);
        assertEquals(List.of(file), watch.look().settled());
    }

    /** As {@code rsync --times} and {@code scp -p} do it: another file comes in its place, of the same size and time. */
    @Test
    void anotherFileOfTheSameSizeAndTimeIsAChange() throws IOException {
        Path file = write("shard-0.gguf", 5);
        var watch = new SeedDirectoryPoller(List.of(), List.of(), directory, notes::add);
        watch.first();
        Path other = write("coming", 5);
        Files.setLastModifiedTime(other, Files.getLastModifiedTime(file));
        Files.move(other, file, StandardCopyOption.REPLACE_EXISTING);
        nothing(watch, SeedDirectoryPoller.STILL_LOOKS);
        assertEquals(List.of(file), watch.look().settled());
    }

    private static void nothing(SeedDirectoryPoller watch, int looks) throws IOException {
        for (int i = 0; i < looks; i++) {
            assertEquals(new SeedDirectoryPoller.Change(List.of(), List.of()), watch.look(), "look " + i);
        }
    }

    private Path write(String name, int size) throws IOException {
        Files.createDirectories(directory.resolve(name).getParent());
        return Files.write(directory.resolve(name), new byte[size]);
    }
}
