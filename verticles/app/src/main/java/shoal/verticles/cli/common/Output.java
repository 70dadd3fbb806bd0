package shoal.verticles.cli.common;

import java.io.BufferedOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** Standard output that remembers why a write failed. A {@link PrintStream} only sets a flag. */
public final class Output extends FileOutputStream {
    private static final int BUFFER_BYTES = 8192;

    private volatile @Nullable IOException failure;

    private Output() {
        super(FileDescriptor.out);
    }

    /** The output has no reader any more, so the command can stop. {@link #end} says why. */
    public static final class Lost extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    /** Takes the place of {@link System#out}, and makes both standard streams {@link Terminal escape} what is printed. */
    public static Output install() {
        var output = new Output();
        System.setOut(Terminal.escaping(new BufferedOutputStream(output, BUFFER_BYTES), System.out.charset()));
        System.setErr(Terminal.escaping(System.err, System.err.charset()));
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
        System.out.flush();
        IOException lost = failure;
        if (lost == null) {
            return exit;
        }
        String reason = String.valueOf(lost.getMessage());
        if (!reason.toLowerCase(Locale.ROOT).contains("pipe")) {
            System.err.println(
                    "shoal: standard output cannot be written: " + reason + ". What was printed is not whole.");
        }
        return exit == 0 ? ExitCodes.FAILURE : exit;
    }
}
