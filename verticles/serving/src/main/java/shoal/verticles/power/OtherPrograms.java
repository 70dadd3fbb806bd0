package shoal.verticles.power;

import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.bridge.cpu.SystemUse;
import shoal.core.courtesy.Courtesy;

/** Measures what programs other than Shoal use of the machine. It blocks, and is for one thread at a time. */
final class OtherPrograms {
    private static final Pattern SHOAL = Pattern.compile("shoal[\\w.-]*\\.jar|bench\\.jar|shoal\\.verticles\\.");
    private static final long SEARCH_NANOS = Duration.ofSeconds(5).toNanos();
    /** Below this, it does not matter whose the load is, and no process is looked at. */
    private static final double QUIET_CORES = 0.2;

    private static final int TIGHT_MEMORY_PARTS = 8;

    private final SystemUse system;
    private final long self;
    private final Supplier<List<Long>> search;
    private final Clocks clocks;
    /** Shoal's processes, this one too, and their processor time at the last sample. */
    private final Map<Long, Long> own = new HashMap<>();

    private SystemUse.@Nullable Reading last;
    private long lastNanos;
    private long searchedNanos;

    interface Clocks {
        /** A process's processor time; negative once it has ended. */
        long busyNanos(long pid);
    }

    OtherPrograms() {
        this(
                SystemUse.here(),
                ProcessHandle.current().pid(),
                OtherPrograms::shoalProcesses,
                pid -> ProcessHandle.of(pid)
                        .flatMap(process -> process.info().totalCpuDuration())
                        .map(Duration::toNanos)
                        .orElse(-1L));
    }

    /** @param search lists Shoal's processes */
    OtherPrograms(SystemUse system, long self, Supplier<List<Long>> search, Clocks clocks) {
        this.system = system;
        this.self = self;
        this.search = search;
        this.clocks = clocks;
    }

    /** @param heldBytes the loaded layers, which stand for this process's memory where the system does not tell that */
    Courtesy.Sample sample(long heldBytes, long nowNanos) throws IOException {
        SystemUse.Reading now = system.read(heldBytes);
        long busy = last == null ? 0 : now.busyNanos() - last.busyNanos();
        own.computeIfAbsent(self, clocks::busyNanos);
        for (Map.Entry<Long, Long> process : own.entrySet()) {
            long nanos = clocks.busyNanos(process.getKey());
            busy -= nanos >= 0 && system.counts(process.getKey()) ? nanos - process.getValue() : 0;
            process.setValue(nanos);
        }
        own.values().removeIf(nanos -> nanos < 0);
        double cores = Math.max(0, busy) / (double) Math.max(1, nowNanos - lastNanos);
        if (last == null) {
            searchedNanos = nowNanos - SEARCH_NANOS;
        }
        last = now;
        lastNanos = nowNanos;

        boolean isTight = now.spareBytes() < now.totalBytes() / TIGHT_MEMORY_PARTS;
        if ((cores > QUIET_CORES || isTight) && nowNanos - searchedNanos >= SEARCH_NANOS) {
            searchedNanos = nowNanos;
            int known = own.size();
            search.get().forEach(pid -> own.computeIfAbsent(pid, clocks::busyNanos));
            cores = own.size() > known ? 0 : cores; // The load may have been a newcomer's. The next sample tells.
        }
        long ownBytes = own.keySet().stream().mapToLong(system::takenBytes).sum();
        return new Courtesy.Sample(
                now.cores(),
                cores,
                now.totalBytes(),
                now.spareBytes(),
                now.takenBytes() - (ownBytes > 0 ? ownBytes : heldBytes));
    }

    private static List<Long> shoalProcesses() {
        String java = ProcessHandle.current().info().command().orElse("");
        return ProcessHandle.allProcesses()
                .filter(process -> {
                    ProcessHandle.Info info = process.info();
                    // Windows tells no arguments, but Shoal's package has a Java of its own.
                    return info.commandLine()
                            .map(line -> SHOAL.matcher(line).find())
                            .orElseGet(() -> info.command().filter(java::equals).isPresent());
                })
                .map(ProcessHandle::pid)
                .toList();
    }
}
