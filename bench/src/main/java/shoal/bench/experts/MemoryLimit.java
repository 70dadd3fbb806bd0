package shoal.bench.experts;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** A control group below this process's own, which bounds the memory of a program, its share of the page cache included. */
final class MemoryLimit implements AutoCloseable {
    private final @Nullable Path group;
    private final List<String> prefix;

    private MemoryLimit(@Nullable Path group, List<String> prefix) {
        this.group = group;
        this.prefix = prefix;
    }

    /** Null where the system lets this user set no limit. */
    static @Nullable MemoryLimit of(long bytes) throws IOException, InterruptedException {
        Path own = ownGroup();
        if (own != null && Files.isWritable(own)) {
            Path group = Files.createDirectory(own.resolve("shoal-bench-" + UUID.randomUUID()));
            Files.writeString(group.resolve("memory.limit_in_bytes"), String.valueOf(bytes));
            return new MemoryLimit(
                    group,
                    List.of(
                            "sh",
                            "-c",
                            "echo $$ > \"$0\" && exec \"$@\"",
                            group.resolve("cgroup.procs").toString()));
        }
        // Version 2 lets only the init system make a group beside running processes.
        var scope = new MemoryLimit(
                null,
                List.of(
                        "systemd-run",
                        "--user",
                        "--scope",
                        "--quiet",
                        "-p",
                        "MemoryMax=" + bytes,
                        "-p",
                        "MemorySwapMax=0"));
        return succeeds(scope.around(List.of("true"))) ? scope : null;
    }

    /** In version 1 of control groups; else null. */
    private static @Nullable Path ownGroup() throws IOException {
        Path groups = Path.of("/proc/self/cgroup");
        if (Files.notExists(groups)) {
            return null;
        }
        return Files.readAllLines(groups).stream()
                .filter(line -> line.contains(":memory:"))
                .map(line -> Path.of("/sys/fs/cgroup/memory", line.substring(line.indexOf('/'))))
                .findFirst()
                .orElse(null);
    }

    List<String> around(List<String> command) {
        return Stream.concat(prefix.stream(), command.stream()).toList();
    }

    /** Drops a file from the page cache. Pages that another group has read would count against no limit. */
    static boolean evict(Path file) throws InterruptedException {
        return succeeds(List.of("sync", file.toString()))
                && succeeds(List.of("dd", "if=" + file, "iflag=nocache", "count=0"));
    }

    private static boolean succeeds(List<String> command) throws InterruptedException {
        try {
            return new ProcessBuilder(command)
                            .redirectErrorStream(true)
                            .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                            .start()
                            .waitFor()
                    == 0;
        } catch (IOException notInstalled) {
            return false;
        }
    }

    @Override
    public void close() throws IOException {
        if (group != null) {
            Files.delete(group);
        }
    }
}
