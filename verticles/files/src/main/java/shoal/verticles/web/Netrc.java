package shoal.verticles.web;

import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.Home;
import shoal.verticles.config.TextFile;
import shoal.verticles.config.Variable;

/**
 * The logins of {@code ~/.netrc}, or of the file that {@code NETRC} names. A {@code default} entry is ignored, because it would give
 * its password to any host that a link or a redirect names.
 */
final class Netrc {
    private static final int MAX_BYTES = 1 << 20;
    private static final Pattern TOKEN = Pattern.compile("\"((?:[^\"\\\\]|\\\\.)*+)\"|\\S+");

    private final Map<String, Map<String, String>> machines = new HashMap<>();

    Netrc(String text) {
        Map<String, String> entry = new HashMap<>();
        String keyword = "";
        boolean inMacro = false;
        for (String line : text.lines().toList()) {
            inMacro &= !line.isBlank();
            Matcher tokens = TOKEN.matcher(line);
            while (!inMacro && tokens.find()) {
                String token = tokens.group(1) == null
                        ? tokens.group()
                        : tokens.group(1).replaceAll("\\\\(.)", "$1");
                String word = token.toLowerCase(Locale.ROOT);
                if (keyword.equals("machine")) {
                    entry = new HashMap<>();
                    machines.putIfAbsent(word, entry);
                    keyword = "";
                } else if (!keyword.isEmpty()) {
                    entry.put(keyword, token);
                    keyword = "";
                } else if (word.startsWith("#")) {
                    break;
                } else if (word.equals("default")) {
                    entry = new HashMap<>();
                } else if (word.equals("macdef")) {
                    inMacro = true;
                } else if (word.matches("machine|login|password|account")) {
                    keyword = word;
                }
            }
        }
    }

    static Netrc of(Map<String, String> variables) throws IOException {
        Home home = Home.of(variables);
        String named = Variable.NETRC.in(variables);
        Path directory = home.directory();
        List<Path> candidates = !named.isBlank()
                ? List.of(Path.of(home.expand(named)))
                : directory == null ? List.of() : List.of(directory.resolve(".netrc"), directory.resolve("_netrc"));
        for (Path file : candidates) {
            if (Files.isRegularFile(file) && Files.isReadable(file)) {
                return read(file);
            }
        }
        return new Netrc("");
    }

    private static Netrc read(Path file) throws IOException {
        if (Files.size(file) > MAX_BYTES) {
            throw new PermanentFailureException(
                    file + " has more than 1 MiB, too much for a list of logins. Name another file in NETRC.");
        }
        byte[] bytes = Files.readAllBytes(file);
        try {
            return new Netrc(TextFile.decode(bytes));
        } catch (CharacterCodingException legacy) {
            // One accented comment must not stop downloads that need no login.
            return new Netrc(new String(bytes, StandardCharsets.ISO_8859_1));
        }
    }

    /** {@code user:password}, or null if the host has no entry. */
    @Nullable String login(String host) {
        Map<String, String> entry = machines.get(host.toLowerCase(Locale.ROOT).replaceAll("[\\[\\]]", ""));
        return entry == null ? null : entry.getOrDefault("login", "") + ":" + entry.getOrDefault("password", "");
    }
}
