package shoal.verticles.cli.model;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.CharacterCodingException;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import org.jline.keymap.KeyMap;
import org.jline.reader.EndOfFileException;
import org.jline.reader.LineReader;
import org.jline.reader.LineReaderBuilder;
import org.jline.reader.UserInterruptException;
import org.jline.reader.Widget;
import org.jline.reader.impl.DefaultParser;
import org.jline.reader.impl.LineReaderImpl;
import org.jline.reader.impl.completer.StringsCompleter;
import org.jline.terminal.Terminal;
import org.jline.terminal.TerminalBuilder;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.Windows;
import shoal.verticles.config.TextFile;
import shoal.verticles.environment.Environment;

/** Where the messages of a chat come from. */
interface ChatInput extends AutoCloseable {
    String FIRST_SIGN = "> ";
    String NEXT_SIGN = "… ";

    /**
     * @return the next line without its end, or all lines of a paste; null at the end of all
     * @throws CancellationException if the user drops the message by Ctrl-C
     */
    @Nullable String line(String sign) throws IOException;

    /** Shows a few characters before the sign, also while a line is typed. Any thread may call it. */
    default void status(String text) {}

    @Override
    void close();

    static boolean isTyped(Environment environment) {
        return environment.isInteractive();
    }

    /** The terminal, where there is one; else standard input, without signs. @param commands that the tabulator completes */
    static ChatInput open(Environment environment, List<String> commands, ChatHistory history, Runnable stopsReply) {
        if (isTyped(environment)) {
            try {
                // Its question to the terminal about graphemes would swallow what was typed while the model loaded.
                Terminal terminal = TerminalBuilder.builder()
                        .dumb(false)
                        .graphemeCluster(false)
                        .build();
                if (Windows.IS_HERE) { // There JLine takes the signal over, and would end the process.
                    terminal.handle(Terminal.Signal.INT, _ -> stopsReply.run());
                }
                return new Edited(environment, terminal, commands, history);
            } catch (IOException | IllegalStateException noTerminal) {
                return new Piped(environment, true); // typed without editing
            }
        }
        return new Piped(environment, false);
    }

    /** Lines that can be edited and called back. */
    final class Edited implements ChatInput {
        private final Terminal terminal;
        private final LineReaderImpl reader;
        private volatile String status = "";
        private volatile String sign = "";
        private final ChatHistory history;
        private boolean suspends;

        private final Environment environment;

        Edited(Environment environment, Terminal terminal, List<String> commands, ChatHistory history) {
            this.environment = environment;
            this.history = history;
            this.terminal = terminal;
            var whole = new DefaultParser();
            whole.setEscapeChars(null); // backslashes and quotes are text here
            whole.setQuoteChars(null);
            reader = (LineReaderImpl) LineReaderBuilder.builder()
                    .terminal(terminal)
                    .parser(whole)
                    .completer(new StringsCompleter(commands))
                    .option(LineReader.Option.DISABLE_EVENT_EXPANSION, true)
                    .option(LineReader.Option.HISTORY_REDUCE_BLANKS, false)
                    .variable(LineReader.SECONDARY_PROMPT_PATTERN, NEXT_SIGN)
                    .build();
            history.lines().forEach(line -> reader.getHistory().add(line));
            if (!Windows.IS_HERE) { // While a line is edited, the terminal sends Ctrl-Z as a key and not as a signal.
                Widget suspend = () -> {
                    suspends = true;
                    throw new UserInterruptException(reader.getBuffer().toString());
                };
                Objects.requireNonNull(reader.getKeyMaps().get(LineReader.MAIN)).bind(suspend, KeyMap.ctrl('Z'));
            }
        }

        /** Stops the whole job, as the terminal would, and returns when the shell lets it go on. */
        private static void suspend() throws IOException {
            new ProcessBuilder("/bin/sh", "-c", "kill -s TSTP 0")
                    .start()
                    .onExit()
                    .join();
        }

        @Override
        public void status(String text) {
            if (text.equals(status)) {
                return;
            }
            status = text;
            if (reader.isReading()) {
                reader.setPrompt(prompt());
                try {
                    reader.callWidget(LineReader.REDISPLAY);
                } catch (IllegalStateException lineHasEnded) {
                    // The next line shows it.
                }
            }
        }

        /** JLine reads a percent sign in a prompt as the start of a pattern. */
        private String prompt() {
            return status.replace("%", "%%") + sign;
        }

        @Override
        public @Nullable String line(String next) throws IOException {
            sign = next;
            String begun = "";
            while (true) {
                try {
                    String line = reader.readLine(prompt(), null, begun);
                    history.add(line);
                    return line;
                } catch (UserInterruptException interrupted) {
                    begun = interrupted.getPartialLine();
                    if (!suspends) {
                        if (begun.isEmpty() && next.equals(FIRST_SIGN)) {
                            environment.note("Ctrl-D or /bye ends.");
                        }
                        throw new CancellationException();
                    }
                    suspends = false;
                    suspend();
                } catch (EndOfFileException end) {
                    return null;
                }
            }
        }

        @Override
        public void close() {
            try {
                terminal.close();
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        }
    }

    /** Input from a pipe or a file. */
    final class Piped implements ChatInput {
        private final boolean signs;
        private @Nullable BufferedReader in;

        private final Environment environment;

        Piped(Environment environment, boolean signs) {
            this.environment = environment;
            this.signs = signs;
        }

        @Override
        public @Nullable String line(String sign) throws IOException {
            if (signs) {
                environment.err().print(sign);
                environment.err().flush();
            }
            try {
                if (in == null) {
                    in = TextFile.reader(environment.in());
                }
                return in.readLine();
            } catch (CharacterCodingException otherText) {
                throw new IOException("standard input is no text in UTF-8 or UTF-16. Save it as UTF-8.", otherText);
            }
        }

        @Override
        public void close() {
            // standard input is the process's
        }
    }
}
