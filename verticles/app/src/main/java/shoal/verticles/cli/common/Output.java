package shoal.verticles.cli.common;

import java.io.BufferedOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import shoal.verticles.environment.Environment;

/** Standard output that remembers why a write failed. A {@link PrintStream} only sets a flag. */
public final class Output extends FileOutputStream {
    private static final int BUFFER_BYTES = 8192;

    private volatile @Nullable IOException failure;

    private final Environment environment;

    private Output(Environment environment) {
        this.environment = environment;
        super(FileDescriptor.out);
    }

    /** The output has no reader any more, so the command can stop. {@link #end} says why. */
    public static final class Lost extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    /** Takes the place of standard output, and makes both standard streams {@link Terminal escape} what is printed. */
    public static Output install(Environment environment) {
        var output = new Output(environment);
        environment
                .streams()
                .redirect(
                        Terminal.escaping(
                                new BufferedOutputStream(output, BUFFER_BYTES),
                                environment.out().charset()),
                        Terminal.escaping(environment.err(), environment.err().charset()));
        return output;
    }

    /** Shows a piece of a text that is still being made. @throws Lost if it could not be written */
    public static void show(PrintStream out, String text) {
        out.print(text);
        if (out.checkError()) {
            throw new Lost();
        }
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
        try {
            super.write(bytes, offset, length);
        } catch (IOException lost) {
            failure = lost;
            throw lost;
        }
    }

    /**
     * Flushes the output. Lost output turns a success into a failure with one line. If the reader has gone, as {@code
     * head} does, it ends quietly like a program that gets SIGPIPE.
     *
     * @return the exit code
     */
    public int end(int exit) {
        environment.out().flush();
        IOException lost = failure;
        if (lost == null) {
            return exit;
        }
        String reason = String.valueOf(lost.getMessage());
        if (!reason.toLowerCase(Locale.ROOT).contains("pipe")) {
            environment.note(
                    "shoal: standard output cannot be written: " + reason + ". What was printed is not whole.");
        }
        return exit == 0 ? ExitCodes.FAILURE : exit;
    }
}
