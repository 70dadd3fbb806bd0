package shoal.verticles.testbed;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.function.UnaryOperator;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Run;
import shoal.verticles.machine.client.AdminClient;

/**
 * Runs each command as a process, on this machine's loopback.
 *
 * @param program puts the words that start Shoal before a command's
 */
record ProcessRunner(UnaryOperator<List<String>> program) implements Runner {
    private static final int STORE_DEPTH = 4;

    @Override
    public Process shoal(String computer, ProcessBuilder command) throws IOException {
        return command.command(program.apply(command.command())).start();
    }

    @Override
    public void link(String computer, Conditions link) {
        throw new IllegalStateException("processes have links only on a switch. Use Testbed.onSwitch.");
    }

    @Override
    public void cutPower(String computer, Path folder) throws IOException {
        killMachinesBelow(folder, STORE_DEPTH);
    }

    /** A machine in the background is nobody's child, and is found by its store. */
    private static void killMachinesBelow(Path folder, int depth) throws IOException {
        AdminClient.process(folder)
                .filter(machine -> !machine.equals(ProcessHandle.current()) && machine.destroyForcibly())
                .ifPresent(Run::awaitEnd);
        if (depth > 0
                && folder.toFile().listFiles(file -> Files.isDirectory(file.toPath(), LinkOption.NOFOLLOW_LINKS))
                        instanceof File[] inner) {
            for (File each : inner) {
                killMachinesBelow(each.toPath(), depth - 1);
            }
        }
    }
}
