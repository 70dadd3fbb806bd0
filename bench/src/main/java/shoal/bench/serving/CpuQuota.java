package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Holds processes to shares of a core, by Linux's cgroups. So machines on one computer take no time from each other. */
final class CpuQuota implements AutoCloseable {
    private static final Path ROOT = Path.of("/sys/fs/cgroup");

    /** The usual period of 100 ms would stop a machine for longer than a step takes. */
    private static final int PERIOD_MICROS = 10_000;

    private final boolean isFirstVersion = Files.exists(ROOT.resolve("cpu/cpu.cfs_quota_us"));
    private final Path parent = isFirstVersion ? ROOT.resolve("cpu") : ROOT;
    private final List<Path> groups = new ArrayList<>();

    /** @throws IOException if this process may not set quotas */
    CpuQuota() throws IOException {
        if (!Files.isWritable(parent.resolve("cgroup.procs"))) {
            throw new IOException(
                    "quotas need Linux's cgroups, and the right to write " + parent + ". Run it as root.");
        }
    }

    void hold(DailyServer machine, double cores) throws IOException {
        Path group = Files.createDirectory(
                parent.resolve("shoal-" + ProcessHandle.current().pid() + "-" + groups.size()));
        groups.add(group);
        long micros = Math.round(cores * PERIOD_MICROS);
        if (isFirstVersion) {
            Files.writeString(group.resolve("cpu.cfs_period_us"), String.valueOf(PERIOD_MICROS));
            Files.writeString(group.resolve("cpu.cfs_quota_us"), String.valueOf(micros));
        } else {
            Files.writeString(group.resolve("cpu.max"), micros + " " + PERIOD_MICROS);
        }
        for (ProcessHandle process : machine.family()) {
            Files.writeString(group.resolve("cgroup.procs"), String.valueOf(process.pid()));
        }
    }

    /** Frees the processes that still run. */
    @Override
    public void close() throws IOException {
        for (Path group : groups) {
            for (String process : Files.readAllLines(group.resolve("cgroup.procs"))) {
                Files.writeString(parent.resolve("cgroup.procs"), process);
            }
            Files.delete(group);
        }
    }
}
