package shoal.verticles.cli;

import java.io.PrintStream;
import java.util.concurrent.RejectedExecutionException;

/**
 * Prints what has ended a thread, as the JVM would. It leaves out a worker whose result came after Vert.x was closed: nobody waits for that
 * result, and its stack trace would bury the command's own message.
 */
final class UncaughtFailures {

    private UncaughtFailures() {}

    static void report(Thread thread, Throwable failure, PrintStream out) {
        if (!(failure instanceof RejectedExecutionException && thread.getName().startsWith("vert.x-"))) {
            out.print("Exception in thread \"" + thread.getName() + "\" ");
            failure.printStackTrace(out);
        }
    }
}
