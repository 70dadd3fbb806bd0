package shoal.bridge.library;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PageInterleavingTest {
    @TempDir
    private Path root;

    private void write(String name, String text) throws IOException {
        Files.createDirectories(root.resolve(name).getParent());
        Files.writeString(root.resolve(name), text + "\n");
    }

    /** Node 2 is memory without processors. */
    @ParameterizedTest
    @CsvSource({"0-63, 0-2, '[0, 1]'", "32-40, 0-2, [1]", "0-63, 0, [0]"})
    void findsTheNodesThatTheProcessMayUse(String cpus, String memory, String expected) throws IOException {
        assertEquals(List.of(), NumaNodes.find(root));
        write("sys/devices/system/node/has_memory", "0-2");
        write("sys/devices/system/node/has_cpu", "0-1");
        write("sys/devices/system/node/node0/cpulist", "0-31");
        write("sys/devices/system/node/node1/cpulist", "32-63");
        write("proc/self/status", "Cpus_allowed_list:\t" + cpus + "\nMems_allowed_list:\t" + memory);
        assertEquals(expected, NumaNodes.find(root).toString());
    }

    @Test
    void blocksGoToTheNodesInTurn() throws IOException {
        try (Arena arena = Arena.ofConfined();
                var file = FileChannel.open(Files.write(root.resolve("model"), new byte[4 * LargePages.BYTES + 100]))) {
            MemorySegment mapped = file.map(FileChannel.MapMode.READ_ONLY, 0, file.size(), arena);
            List<String> moves = new ArrayList<>();
            var interleaving = new PageInterleaving(List.of(0, 2), (block, node) -> {
                assertTrue(!PageInterleaving.isAllowed() || PageInterleaving.move(block, 0));
                return moves.add((block.address() - mapped.address()) / LargePages.BYTES + " to " + node);
            });
            interleaving.add(mapped, BitSet.valueOf(new long[] {0b11110}));
            interleaving.step(0);
            assertEquals(List.of("1 to 2"), moves);
            interleaving.step(Long.MAX_VALUE / 2);
            assertEquals(List.of("1 to 2", "2 to 0", "3 to 2", "4 to 0"), moves);
            assertFalse(interleaving.isDue());
            assertFalse(PageInterleaving.isAllowed() && PageInterleaving.move(mapped, 1_000), "there is no such node");
        }
    }
}
