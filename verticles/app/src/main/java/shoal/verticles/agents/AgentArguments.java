package shoal.verticles.agents;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** The user's arguments for an agent. What follows a {@code --} among them is the agent's prompt. */
final class AgentArguments {
    /** {@code --name}, {@code --name=VALUE}, {@code -n} or {@code -nVALUE}. */
    private static final Pattern OPTION = Pattern.compile("(--[^=]+|-\\w)(?:=?(.+)|=)?", Pattern.DOTALL);

    private final List<String> words;

    AgentArguments(List<String> words) {
        this.words = new ArrayList<>(words);
    }

    List<String> remaining() {
        return List.copyOf(words);
    }

    /** The first option or subcommand whose name matches. A word behind a long option may be a value or a subcommand, and counts as both. */
    @Nullable String find(String names) {
        boolean mayBeCommand = true;
        String previous = "";
        for (String word : words.subList(0, end())) {
            Matcher option = OPTION.matcher(word);
            if (option.matches()) {
                if (option.group(1).matches(names)) {
                    return option.group(1);
                }
            } else if (mayBeCommand && !previous.matches("-\\w")) {
                if (word.matches(names)) {
                    return word;
                }
                mayBeCommand = previous.startsWith("--");
            }
            previous = word;
        }
        return null;
    }

    /** Removes the options whose names match, and returns their values. */
    List<String> take(String names) throws IOException {
        List<String> values = new ArrayList<>();
        int next = 0;
        while (next < end()) {
            Matcher option = OPTION.matcher(words.get(next));
            if (!option.matches() || !option.group(1).matches(names)) {
                next++;
                continue;
            }
            words.remove(next);
            if (option.group(2) == null && next == end()) {
                throw new IOException(option.group(1) + " lacks its value. Add one, or leave the option out.");
            }
            values.add(option.group(2) == null ? words.remove(next) : option.group(2));
        }
        return values;
    }

    private int end() {
        return words.contains("--") ? words.indexOf("--") : words.size();
    }
}
