package shoal.verticles.cli.common;

/** The exit codes of a command that fails. */
public final class ExitCodes {
    /** A failure that the user can mend. */
    public static final int FAILURE = 1;

    /** The command line itself is wrong. */
    public static final int USAGE = 2;

    private ExitCodes() {}
}
