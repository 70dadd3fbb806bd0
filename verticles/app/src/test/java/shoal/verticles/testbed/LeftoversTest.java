package shoal.verticles.testbed;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.lang.foreign.Arena;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

@EnabledOnOs(OS.LINUX)
final class LeftoversTest {
    @Test
    void eachKindIsFoundUntilItIsClosed(@TempDir Path directory) throws Exception {
        var leftovers = new Leftovers(directory);
        var group = new ThreadGroup("desk up");
        var end = new CompletableFuture<Boolean>();
        Thread thread = Thread.ofPlatform().group(group).daemon().start(end::join);
        try (var _ = new DatagramSocket(0, InetAddress.getLoopbackAddress());
                var file = FileChannel.open(Files.writeString(directory.resolve("model"), "weights"));
                var arena = Arena.ofConfined()) {
            file.map(FileChannel.MapMode.READ_ONLY, 0, 1, arena);
            assertEquals(
                    List.of("thread", "file", "socket", "mapping"),
                    leftovers.find(List.of(group)).stream()
                            .map(line -> line.split(" ")[0])
                            .toList());
        }
        end.complete(true);
        thread.join();
        assertEquals(List.of(), leftovers.find(List.of(group)));
    }
}
