package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.DoubleStream;
import java.util.stream.Stream;

/** Processor time of a process's threads, where the system tells (Linux). */
final class ComputeTime {
    private static final double TICKS_PER_SECOND = 100;
    private static final int FIRST_FIELD_BEHIND_NAME = 3;
    private static final int USER_TICKS = 14;

    /** Linux cuts a thread's name after 15 letters. */
    private static final String EVENT_LOOP = "vert.x-eventloo";

    /** What some machines have spent so far, in seconds. The event loops carry KV backups, and all else that travels or is scheduled. */
    record Spent(double computing, double eventLoops) {
        static Spent by(List<ProcessHandle> machines) {
            return new Spent(sum(machines, "compute"), sum(machines, EVENT_LOOP));
        }

        private static double sum(List<ProcessHandle> machines, String threadName) {
            return machines.stream()
                    .flatMapToDouble(machine -> ofThreads(machine.pid(), threadName))
                    .sum();
        }

        /** The event loops' time as a percentage of the computing threads'. */
        double percentSince(Spent before) {
            return 100 * (eventLoops - before.eventLoops) / (computing - before.computing);
        }
    }

    private ComputeTime() {}

    /** Seconds so far, of the busiest thread whose name begins so; NaN if the system does not tell. */
    static double seconds(long processId, String threadName) {
        return ofThreads(processId, threadName).max().orElse(Double.NaN);
    }

    private static DoubleStream ofThreads(long processId, String threadName) {
        try (Stream<Path> tasks = Files.list(Path.of("/proc/" + processId + "/task"))) {
            return tasks.toList().stream().flatMapToDouble(task -> ofThread(task, threadName));
        } catch (IOException notLinux) {
            return DoubleStream.empty();
        }
    }

    private static DoubleStream ofThread(Path task, String threadName) {
        String stat;
        try {
            stat = Files.readString(task.resolve("stat"));
        } catch (IOException ended) {
            return DoubleStream.empty();
        }
        if (!stat.startsWith(threadName, stat.indexOf('(') + 1)) {
            return DoubleStream.empty();
        }
        String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
        long ticks = Long.parseLong(fields[USER_TICKS - FIRST_FIELD_BEHIND_NAME])
                + Long.parseLong(fields[USER_TICKS + 1 - FIRST_FIELD_BEHIND_NAME]);
        return DoubleStream.of(ticks / TICKS_PER_SECOND);
    }
}
