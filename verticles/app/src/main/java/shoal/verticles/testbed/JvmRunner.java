package shoal.verticles.testbed;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import shoal.testkit.lab.Conditions;

/** Runs each command on threads of this JVM, and fails at its end if they have left something behind. */
final class JvmRunner implements Runner {
    /** Idle workers of some pools stay for a while. */
    private static final Duration SETTLING = Duration.ofSeconds(30);

    final JvmLinks links = new JvmLinks();
    private final Leftovers leftovers;
    private final List<JvmProcess> started = new CopyOnWriteArrayList<>();

    JvmRunner(Path directory) throws IOException {
        leftovers = new Leftovers(directory);
    }

    @Override
    public Process shoal(String computer, ProcessBuilder command) throws IOException {
        var process = new JvmProcess(this, computer, command);
        started.add(process);
        return process;
    }

    @Override
    public void link(String computer, Conditions link) {
        links.set(computer, link);
    }

    @Override
    public void cutPower(String computer, Path folder) {
        for (List<JvmProcess> left = aliveOn(computer); !left.isEmpty(); left = aliveOn(computer)) {
            left.forEach(JvmProcess::destroyForcibly);
            left.forEach(JvmProcess::awaitEnd);
        }
    }

    List<JvmProcess> aliveOn(String computer) {
        return started.stream()
                .filter(each -> each.computer.equals(computer) && each.isAlive())
                .toList();
    }

    @Override
    public void close() throws IOException, InterruptedException {
        List<ThreadGroup> threads = started.stream().map(each -> each.threads).toList();
        long until = System.nanoTime() + SETTLING.toNanos();
        for (List<String> left = leftovers.find(threads); !left.isEmpty(); left = leftovers.find(threads)) {
            if (System.nanoTime() - until > 0) {
                // A summary of failed tests shows only the first line.
                throw new IOException("left behind: " + String.join("; ", left));
            }
            Thread.sleep(Testbed.POLL);
        }
    }
}
