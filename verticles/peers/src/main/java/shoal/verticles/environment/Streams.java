package shoal.verticles.environment;

import java.io.Console;
import java.io.InputStream;
import java.io.PrintStream;
import org.jspecify.annotations.Nullable;

/** The standard streams. */
public interface Streams {
    enum Kind {
        INPUT,
        OUTPUT,
        ERROR
    }

    InputStream in();

    PrintStream out();

    PrintStream err();

    /** From now on, all that is printed goes to these. */
    void redirect(PrintStream out, PrintStream err);

    /** Null unless a terminal is both the input and the output. */
    @Nullable Console console();

    /** Whether this one stream is a character device, as a terminal is. */
    boolean isDevice(Kind stream);
}
