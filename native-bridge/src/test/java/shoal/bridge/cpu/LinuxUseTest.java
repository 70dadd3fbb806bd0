package shoal.bridge.cpu;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LinuxUseTest {
    @TempDir
    private Path root;

    @BeforeEach
    void describeAMachine() throws IOException {
        write("proc/stat", "cpu  9 9 9 9 9\ncpu0 1000 0 0 0 0\ncpu1 20 500 3 900 70\ncpu2 100 0 0 0 0\nintr 5 5\n");
        write("proc/meminfo", "MemTotal:    1000 kB\nMemFree: 1 kB\nMemAvailable:     600 kB\n");
        process("self", "1-3", 0);
    }

    @Test
    void onlyItsOwnProcessorsCountAndMappedWeightsAreNotSpare() throws IOException {
        var use = new LinuxUse(root);
        assertEquals(new SystemUse.Reading(2, 1_230_000_000L, 1_024_000, 409_600, 409_600), use.read());
        process("7", "2", 0);
        process("8", "0-1", 0);
        process("9", "2", 5);
        assertTrue(use.counts(7));
        assertFalse(use.counts(8) || use.counts(9) || use.counts(10));
        assertEquals(51_200, use.takenBytes(7));
    }

    @Test
    void aProcessOfLowPriorityLeavesTheProcessorToTheSystem() throws IOException {
        process("self", "1-3", 5);
        assertEquals(0, new LinuxUse(root).read().busyNanos());
    }

    @ParameterizedTest
    @CsvSource({
        "0::/a/b, a/memory.max, a/memory.stat, anon 300|shmem 50|file_mapped 100",
        "4:memory:/a/b, memory/a/memory.limit_in_bytes, memory/a/memory.stat, rss 1|total_rss 300|total_shmem 50|total_mapped_file 100"
    })
    void theLimitOfAGroupAboveItCounts(String group, String limit, String use, String lines) throws IOException {
        write("proc/self/cgroup", "1:cpu:/\n" + group + "\n");
        write("sys/fs/cgroup/a/b/memory.max", "max\n");
        write("sys/fs/cgroup/" + limit, "500\n");
        write("sys/fs/cgroup/" + use, lines.replace('|', '\n'));
        assertEquals(new SystemUse.Reading(2, 1_230_000_000L, 500, 50, 350), new LinuxUse(root).read());
    }

    @Test
    void thisSystemTells() throws IOException {
        SystemUse.Reading now = SystemUse.here().read();
        assertTrue(now.cores() > 0 && now.busyNanos() >= 0 && now.spareBytes() <= now.totalBytes(), now::toString);
    }

    private void process(String name, String cpus, int nice) throws IOException {
        write(
                "proc/" + name + "/status",
                "Name:\tjava\nRssAnon:\t  50 kB\nRssFile:\t 200 kB\nCpus_allowed_list:\t" + cpus + "\n");
        write("proc/" + name + "/stat", "1 (a) b) S 1 1 1 0 -1 4 9 0 0 0 7 7 0 0 20 " + nice + " 30 0 8\n");
    }

    private void write(String path, String text) throws IOException {
        Files.createDirectories(root.resolve(path).getParent());
        Files.writeString(root.resolve(path), text);
    }
}
