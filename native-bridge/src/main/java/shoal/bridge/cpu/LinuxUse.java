package shoal.bridge.cpu;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.HashMap;
import java.util.Map;
import shoal.bridge.library.SysfsList;

/**
 * Reads proc(5) and the control groups. Pressure stall information would not do, since it tells that somebody waits and not who: a model
 * that pages its experts stalls too.
 */
final class LinuxUse implements SystemUse {
    /** USER_HZ is 100 on every architecture that Java runs on. */
    private static final long TICK_NANOS = 10_000_000;

    private static final int NICE_AFTER_NAME = 16;

    private final Path root;
    private BitSet allowed = new BitSet();

    LinuxUse(Path root) {
        this.root = root;
    }

    @Override
    public Reading read() throws IOException {
        try {
            Map<String, String> self = table(root.resolve("proc/self/status"));
            allowed = cpusOf(self);
            // Whoever has lowered this process's priority has settled how it shares the processor.
            boolean isLowered = isLowered("self");
            long ticks = 0;
            var online = new BitSet();
            for (String line : text(root.resolve("proc/stat")).split("\n", -1)) {
                String[] fields = line.startsWith("cpu") ? line.split(" ", -1) : new String[] {""};
                int cpu = fields[0].length() > 3 ? Integer.parseInt(fields[0].substring(3)) : -1;
                if (cpu >= 0 && allowed.get(cpu)) {
                    online.set(cpu);
                    // User and system time. A program that has lowered its own priority asks only for what is left.
                    ticks += isLowered ? 0 : Long.parseLong(fields[1]) + Long.parseLong(fields[3]);
                }
            }

            Map<String, String> memory = table(root.resolve("proc/meminfo"));
            long total = bytes(memory, "MemTotal");
            long available = bytes(memory, "MemAvailable");
            // Mapped weights count as available, though they are in use.
            return inGroups(new Reading(
                    online.cardinality(),
                    ticks * TICK_NANOS,
                    total,
                    available - bytes(self, "RssFile"),
                    total - available));
        } catch (NumberFormatException | IndexOutOfBoundsException imitated) {
            throw new IOException("/proc has another form than that of Linux", imitated);
        }
    }

    /** The memory of the control group that leaves least, if that is less than the machine leaves. */
    private Reading inGroups(Reading machine) throws IOException {
        Reading least = machine;
        Path list = root.resolve("proc/self/cgroup");
        for (String line : Files.exists(list) ? text(list).split("\n", -1) : new String[0]) {
            String[] fields = line.split(":", 3);
            boolean isOld = fields.length == 3 && fields[1].equals("memory");
            if (!isOld && !line.startsWith("0::")) {
                continue;
            }
            Path top = root.resolve(isOld ? "sys/fs/cgroup/memory" : "sys/fs/cgroup");
            for (Path group = top.resolve(fields[2].substring(1));
                    group != null && group.startsWith(top);
                    group = group.getParent()) {
                Path file = group.resolve(isOld ? "memory.limit_in_bytes" : "memory.max");
                String stated = Files.isReadable(file) ? text(file).strip() : "max";
                long limit = stated.equals("max") ? Long.MAX_VALUE : Long.parseLong(stated);
                if (limit < machine.totalBytes()) {
                    Map<String, String> use = table(group.resolve("memory.stat"));
                    long taken = bytes(use, isOld ? "total_rss" : "anon") + bytes(use, isOld ? "total_shmem" : "shmem");
                    long spare = limit - taken - bytes(use, isOld ? "total_mapped_file" : "file_mapped");
                    if (spare < least.spareBytes()) {
                        least = new Reading(machine.cores(), machine.busyNanos(), limit, spare, taken);
                    }
                }
            }
        }
        return least;
    }

    @Override
    public boolean counts(long pid) {
        try {
            // One that may run elsewhere too would hide other programs' load here with its time there.
            BitSet elsewhere = cpusOf(table(root.resolve("proc/" + pid + "/status")));
            elsewhere.andNot(allowed);
            return elsewhere.isEmpty() && !isLowered(Long.toString(pid));
        } catch (IOException ended) {
            return false;
        }
    }

    @Override
    public long takenBytes(long pid) {
        try {
            return bytes(table(root.resolve("proc/" + pid + "/status")), "RssAnon");
        } catch (IOException ended) {
            return 0;
        }
    }

    private boolean isLowered(String process) throws IOException {
        String stat = text(root.resolve("proc/" + process + "/stat"));
        // The name may hold blanks and brackets.
        return Integer.parseInt(stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1)[NICE_AFTER_NAME]) > 0;
    }

    private static BitSet cpusOf(Map<String, String> status) throws IOException {
        if (!(status.get("Cpus_allowed_list") instanceof String list)) {
            throw new IOException("/proc tells no affinity");
        }
        return SysfsList.parse(list);
    }

    /** 0 if it is missing. */
    private static long bytes(Map<String, String> table, String name) {
        String value = table.getOrDefault(name, "0");
        return value.endsWith(" kB")
                ? 1024 * Long.parseLong(value.substring(0, value.length() - 3))
                : Long.parseLong(value);
    }

    private static Map<String, String> table(Path file) throws IOException {
        var table = new HashMap<String, String>();
        for (String line : text(file).split("\n", -1)) {
            int colon = line.indexOf(':');
            int end = colon >= 0 ? colon : line.indexOf(' ');
            if (end > 0) {
                table.put(line.substring(0, end), line.substring(end + 1).strip());
            }
        }
        return table;
    }

    private static String text(Path file) throws IOException {
        return Files.readString(file, StandardCharsets.ISO_8859_1);
    }
}
