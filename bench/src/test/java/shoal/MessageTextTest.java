package shoal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Messages are for readers: their wording changes with versions, libraries and the user's language. So the product decides by codes and
 * types. This finds searches in a text that an accessor or a variable's name shows to be a message; it cannot follow a text any further.
 */
class MessageTextTest {
    private static final String NAME =
            "(?:\\w*(?:Message|Reason|Error)|message|reason|why|error|refusal|trouble|cause|complaint)";
    private static final String MESSAGE = "\\b" + NAME + "(?:\\(\\))?\\)*(?:\\s*\\.toLowerCase\\([\\w.]*\\))?";

    /** A variable that is given a message under another name. */
    private static final Pattern COPY =
            Pattern.compile("(\\w+) =\\s*(?:String\\.valueOf\\()?[\\w.()]*" + MESSAGE + ";");

    /** A look at the last character only mends punctuation, and comparing two messages only avoids saying one twice. */
    private static final String SEARCH =
            "\\s*\\.(?:(?:contains|startsWith|endsWith|matches|indexOf)\\((?!\"\\.\"\\))|equals(?:IgnoreCase)?\\((?:\"|[\\w.]*[A-Z_]{3}\\)))";

    /** The classes that read messages, and why they may. Only the last, in whether to try again, changes more than the words that a user sees. */
    private static final Map<String, String> ALLOWED = Map.ofEntries(
            Map.entry("MalformedException", "keeps an inner message's lines"),
            Map.entry("RemoteImageEncoding", "the frame that keeps a wait alive has only its text for a percentage"),
            Map.entry("Gguf", "avoids naming a key twice"),
            Map.entry("LocalModel", "avoids naming a file twice"),
            Map.entry("LocalBackend", "avoids naming a file twice"),
            Map.entry("FileDownload", "avoids naming a file twice"),
            Map.entry("QuicEndpoint", "strips Netty's internals"),
            Map.entry("JsonFault", "Jackson has no code for a bad escape"),
            Map.entry("Output", "Java has no type for a broken pipe"),
            Map.entry("WebRtcDiscovery", "only the loader's text names the missing library"),
            Map.entry("ReportingExporter", "only the exporter's log line has the HTTP status"),
            Map.entry("ProxySettings", "only the JDK's text has the proxy's status"));

    static boolean searchesMessage(String source) {
        var texts = new StringBuilder(MESSAGE);
        COPY.matcher(source).results().forEach(copy -> texts.append("|\\b").append(copy.group(1)));
        return Pattern.compile("(?:" + texts + ")" + SEARCH + "|\\.matcher\\((?:String\\.valueOf\\()?[\\w.]*(?:" + texts
                        + ")\\)(?!\\)*\\s*\\.replace)")
                .matcher(source)
                .find();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "String.valueOf(failure.getMessage()).contains(\"refused\")",
                "why.equals(\"closed\")",
                "refusal.message().startsWith(Helping.FETCHING)",
                "String words = String.valueOf(cause.getMessage()); words.contains(\"x\")",
                "reason.toLowerCase(Locale.ROOT).contains(\"pipe\")",
                "Matcher m = TUNNEL.matcher(String.valueOf(failure.getMessage()));"
            })
    void aSearchIsFound(String source) {
        assertTrue(searchesMessage(source));
    }

    @Test
    void theProductSearchesNoMessage() throws IOException {
        Path repository = Path.of(System.getProperty("shoal.repository"));
        var found = new TreeSet<String>();
        for (String module : List.of("codec", "native-bridge", "verticles")) {
            try (Stream<Path> files = HouseTest.sources(repository.resolve(module))) {
                for (Path file : files.filter(each -> each.toString().matches(".*/src/main/java/.*\\.java"))
                        .toList()) {
                    if (searchesMessage(Files.readString(file))) {
                        found.add(file.getFileName().toString().replace(".java", ""));
                    }
                }
            }
        }
        assertEquals(new TreeSet<>(ALLOWED.keySet()), found, "Give the failure a code or a type, and decide by that.");
    }
}
