package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.config.Variable;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.environment.Environment;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/** The lines that were typed in earlier chats, each as a JSON string in a file that only its user can read. */
final class ChatHistory {
    static final int MAX_LINES = 500;

    /** A pasted document is not worth calling back. */
    private static final int MAX_LENGTH = 8192;

    private final Environment environment;
    private final @Nullable Path file;
    private boolean keeps;

    ChatHistory(Environment environment) {
        this.environment = environment;
        file = environment.home().directory() instanceof Path home
                ? home.resolve(".shoal").resolve("history")
                : null;
        keeps = isWanted(environment);
    }

    static boolean isWanted(Environment environment) {
        return Stream.of(Variable.SHOAL_NOHISTORY, Variable.OLLAMA_NOHISTORY)
                .allMatch(name -> name.in(environment.variables()).strip().matches("(?i)|0|false"));
    }

    void keep(boolean fromNowOn) {
        keeps = fromNowOn;
    }

    /** The oldest first. */
    List<String> lines() {
        var lines = new ArrayList<String>();
        try {
            if (file != null) {
                new String(Files.readAllBytes(file), StandardCharsets.UTF_8)
                        .lines()
                        .forEach(line -> read(line, lines));
            }
        } catch (IOException none) {
            // There is none yet. If it cannot be written either, add says so.
        }
        return lines;
    }

    private static void read(String line, List<String> lines) {
        try {
            lines.add(JsonMapper.shared().readTree(line).stringValue(line));
        } catch (JacksonException edited) {
            lines.add(line);
        }
    }

    /** As in shells, a line that begins with a space is not kept. The file is read anew, since other chats write it too. */
    void add(String line) {
        if (file == null || !keeps || line.isBlank() || line.startsWith(" ") || line.length() > MAX_LENGTH) {
            return;
        }
        List<String> lines = lines();
        lines.remove(line);
        lines.add(line);
        try {
            Files.createDirectories(file.getParent());
            AtomicFile.write(
                    file,
                    lines.stream()
                            .skip(Math.max(0, lines.size() - MAX_LINES))
                            .map(each -> JsonMapper.shared().writeValueAsString(each) + "\n")
                            .collect(Collectors.joining()),
                    AtomicFile.Option.OWNER_ONLY);
        } catch (IOException failure) {
            keeps = false;
            Conversation.tell(environment, "(the history is not kept: " + ErrorLine.of(failure) + ")");
        }
    }
}
