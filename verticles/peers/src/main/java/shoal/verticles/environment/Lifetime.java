package shoal.verticles.environment;

import java.io.IOException;

/** How a command ends: its signals, its exit, and what runs at that exit. */
public interface Lifetime {
    /** A task that waits for the exit. */
    interface Hook {
        /** Returns false if it is too late, because the exit has begun. */
        boolean cancel();
    }

    /** Runs the task at the exit, also one by a signal, on a thread of this name and beside the other hooks. */
    Hook atExit(String name, Runnable task);

    /**
     * From now on a signal runs this, on another thread. Returns false where that can't be had: then the signal ends the command as ever.
     *
     * @param name without SIG: INT is Ctrl-C, TERM is kill
     */
    boolean onSignal(String name, Runnable action);

    /** Runs the hooks, and ends the command. */
    void exit(int code);

    /** Ends the command without its hooks. */
    void halt(int code);

    /** Runs the task when a command that shares its JVM is killed. The task frees what the system would take from a process. */
    void atKill(Runnable task);

    /** Starts another of Shoal's commands, which may outlive this one. */
    Process spawn(ProcessBuilder command) throws IOException;

    /** Ends another of this user's commands as SIGTERM does, and waits for that. @throws IOException if it is another user's */
    void terminate(ProcessHandle other) throws IOException, InterruptedException;
}
