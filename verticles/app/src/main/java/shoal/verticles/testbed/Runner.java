package shoal.verticles.testbed;

import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.ThreadFactory;
import shoal.testkit.lab.Conditions;

/** Where the commands of a {@link Testbed} run. Computers go by their names here. */
interface Runner {
    default void add(String computer) throws IOException, InterruptedException {}

    /** Starts one of Shoal's commands. @param command has the words behind {@code shoal} */
    Process shoal(String computer, ProcessBuilder command) throws IOException;

    /** Starts any other program. */
    default Process program(String computer, ProcessBuilder command) throws IOException {
        return command.start();
    }

    /** Makes threads that reach the computer's loopback. */
    default ThreadFactory threads(String computer) {
        return Thread.ofPlatform().daemon().factory();
    }

    void link(String computer, Conditions link) throws IOException, InterruptedException;

    /** Kills what commands have started in the background there. */
    void cutPower(String computer, Path folder) throws IOException, InterruptedException;

    default void close() throws IOException, InterruptedException {}
}
