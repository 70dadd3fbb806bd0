package shoal.verticles.testbed;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Finds what machines in this JVM have left behind since it was made. Only Linux tells of sockets, open files and mappings. */
final class Leftovers {
    private static final Path SELF = Path.of("/proc/self");

    /** Whoever first needs one of these starts it for the whole JVM. */
    private static final String SHARED_THREADS = "globalEventExecutor.*|ForkJoinPool.*|CompletableFutureDelayScheduler";

    private final String folder;
    private final List<String> before = descriptors();

    /** @param directory has all files of the machines */
    Leftovers(Path directory) throws IOException {
        folder = directory.toRealPath().toString();
    }

    List<String> find(List<ThreadGroup> commands) throws IOException {
        var found = new ArrayList<String>();
        Thread.getAllStackTraces().forEach((thread, stack) -> {
            if (thread.getThreadGroup() instanceof ThreadGroup group
                    && commands.contains(group)
                    && !thread.getName().matches(SHARED_THREADS)) {
                found.add("thread " + thread.getName() + " of " + group.getName() + " at " + List.of(stack));
            }
        });
        List<String> open =
                descriptors().stream().filter(each -> !before.contains(each)).toList();
        open.stream().filter(each -> each.startsWith(folder)).forEach(each -> found.add("file " + each));
        for (String table : List.of("tcp", "tcp6", "udp", "udp6")) {
            lines("net/" + table)
                    .map(line -> line.strip().split(" +"))
                    .filter(row -> open.contains("socket:[" + row[9] + "]"))
                    .forEach(row -> found.add("socket " + table + " " + row[1] + " to " + row[2]));
        }
        lines("maps").filter(line -> line.contains(folder)).forEach(line -> found.add("mapping " + line));
        return found;
    }

    private static Stream<String> lines(String name) throws IOException {
        return Files.exists(SELF.resolve(name)) ? Files.readAllLines(SELF.resolve(name)).stream() : Stream.empty();
    }

    private static List<String> descriptors() {
        return Stream.ofNullable(SELF.resolve("fd").toFile().listFiles())
                .flatMap(Stream::of)
                .map(link -> {
                    try {
                        return Files.readSymbolicLink(link.toPath()).toString();
                    } catch (IOException closedMeanwhile) {
                        return "";
                    }
                })
                .toList();
    }
}
