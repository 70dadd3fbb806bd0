package shoal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.xml.parsers.DocumentBuilderFactory;
import org.junit.jupiter.api.Test;
import org.w3c.dom.Element;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import shoal.bench.Main;
import shoal.codec.wire.Right;
import shoal.codec.wire.StreamKind;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Checks the manual against the code: dependencies, profile keys, commands, options, messages and links. */
class PagesTest {
    private static final Path ROOT = HouseTest.repository();

    /** Matches a call at the start of a shell command or after variables, and captures its arguments. */
    private static final String CALL = "(?m)(?:^|[|;&(]|sudo) *(?:[A-Z_]+=\\S* +)*"
            + "(?:\\./shoal|shoal|java -jar shoal\\.jar) +([^\\s|;&)][^\n|;&)]*)";

    private static final String COMMENT_OR_LITERAL = "(?s:/\\*.*?\\*/)|//.*|\"(?:[^\"\\\\\n]++|\\\\.)*+\"";

    @Test
    void everythingPinnedInTheRootPomIsExplained() throws Exception {
        var pom = DocumentBuilderFactory.newInstance()
                .newDocumentBuilder()
                .parse(ROOT.resolve("pom.xml").toFile());
        var pinned = new TreeSet<String>();
        var artifacts = pom.getElementsByTagName("artifactId");
        for (int i = 0; i < artifacts.getLength(); i++) {
            String name = artifacts.item(i).getTextContent();
            if (!name.startsWith("shoal") && !name.startsWith("${")) {
                pinned.add(name);
            }
        }
        var properties = ((Element) pom.getElementsByTagName("properties").item(0)).getChildNodes();
        for (int i = 0; i < properties.getLength(); i++) {
            String name = properties.item(i).getNodeName();
            if (name.endsWith(".version")) {
                pinned.add(name);
            }
        }
        assertTrue(pinned.size() > 30, pinned.toString());
        String page = page("docs/DEPENDENCIES.md");
        pinned.removeIf(name -> page.contains("`" + name + "`"));
        assertEquals(List.of(), List.copyOf(pinned), "not on docs/DEPENDENCIES.md");
    }

    @Test
    void theTableOfRightsNamesTheStreamsThatEachRightAdds() throws IOException {
        String page = page("docs/internals/FORMATS.md");
        for (Right right : Right.values()) {
            String row = page.lines()
                    .filter(line -> line.startsWith("| `" + right.text() + "` |"))
                    .findFirst()
                    .orElse("");
            assertEquals(
                    Stream.of(StreamKind.values())
                            .filter(kind -> Right.toOpen(kind) == right)
                            .map(StreamKind::name)
                            .sorted()
                            .toList(),
                    Pattern.compile("`([A-Z]+)`")
                            .matcher(row)
                            .results()
                            .map(found -> found.group(1))
                            .sorted()
                            .toList(),
                    right.text());
        }
    }

    /** Rows are {@code | `key` | allowed | default | meaning |}. */
    @Test
    void everyKeyOfTheProfileIsOnItsPageWithItsDefault() throws IOException {
        var keys = new TreeMap<String, JsonNode>();
        collect("", JsonMapper.shared().readTree(page("config/schema.json")), keys);
        var rows = new TreeMap<String, String[]>();
        for (String line : page("docs/operate/CONFIG.md").lines().toList()) {
            if (line.matches("\\| `[a-z].*")) {
                String[] cells = line.split("\\|");
                rows.put(cells[1].strip().replace("`", ""), cells);
            }
        }
        keys.remove("$schema");
        assertEquals(keys.keySet(), rows.keySet(), "keys of config/schema.json, and rows of docs/operate/CONFIG.md");
        for (Map.Entry<String, JsonNode> key : keys.entrySet()) {
            String[] cells = rows.get(key.getKey());
            JsonNode is = key.getValue();
            if (is.has("default")) {
                assertEquals(is.get("default").toString(), cells[3].strip().replace("`", ""), key.getKey());
            }
            for (String bound : List.of("minimum", "maximum")) {
                if (is.has(bound)) {
                    assertTrue(
                            cells[2].contains(is.get(bound).asString()),
                            key.getKey() + " says nothing of its " + bound);
                }
            }
            for (JsonNode value : is.path("enum")) {
                assertTrue(cells[2].contains(value.asString()), key.getKey() + " does not name " + value);
            }
        }
    }

    @Test
    void linksLeadToFilesAndHeadings() throws IOException {
        var dead = new ArrayList<String>();
        for (Path page : pages()) {
            for (MatchResult link : matches("\\]\\(([^)#:]*)(?:#([^)]*))?\\)", prose(page))) {
                Path target = link.group(1).isEmpty() ? page : page.resolveSibling(link.group(1));
                if (!Files.exists(target)
                        || link.group(2) != null
                                && target.toString().endsWith(".md")
                                && !anchors(target).contains(link.group(2))) {
                    dead.add(ROOT.relativize(page) + ": " + link.group().substring(1));
                }
            }
        }
        assertEquals(List.of(), dead);
    }

    @Test
    void theIndexLinksToEveryPage() throws IOException {
        String readme = page("docs/README.md");
        List<Path> unlisted = pages().stream()
                .filter(page -> page.startsWith(ROOT.resolve("docs"))
                        && !page.endsWith("docs/README.md")
                        && !page.getParent().endsWith("adr")
                        && !page.startsWith(ROOT.resolve("docs/examples")))
                .map(ROOT.resolve("docs")::relativize)
                .filter(page -> !readme.contains("(" + page.toString().replace('\\', '/') + ")"))
                .toList();
        assertEquals(List.of(), unlisted);
    }

    @Test
    void everyDecisionIsInTheIndexUnderItsTitle() throws IOException {
        String index = page("docs/adr/README.md");
        for (Path page : pages()) {
            if (page.getParent().endsWith("adr") && !page.endsWith("README.md")) {
                String title = Files.readAllLines(page).getFirst().replaceFirst("^# \\d+\\. ", "");
                String link = "[" + title + "](" + page.getFileName() + ")";
                assertTrue(index.contains(link), "docs/adr/README.md lacks " + link);
            }
        }
    }

    @Test
    void everyCommandIsOnItsPage() throws Exception {
        String page = page("docs/use/COMMANDS.md");
        List<String> missing = commandLine().getSubcommands().entrySet().stream()
                .filter(command ->
                        !command.getValue().getCommandSpec().usageMessage().hidden())
                .map(Map.Entry::getKey)
                .filter(name -> matches("`(shoal )?" + name + "[ `]", page).isEmpty())
                .toList();
        assertEquals(List.of(), missing, "not on docs/use/COMMANDS.md");
    }

    /** Rows are {@code | `message` | remedy |}, with … for what varies. One class must have all other words, in their order. */
    @Test
    void everyMessageOnThePageOfTroublesIsInTheSources() throws IOException {
        List<String> classes = textsOfEachClass();
        List<MatchResult> rows = matches("(?m)^\\| `([^`]+)`", page("docs/use/TROUBLES.md"));
        assertTrue(rows.size() > 30, "only " + rows.size() + " messages were found");
        List<String> stale = rows.stream()
                .map(row -> row.group(1))
                .filter(message -> classes.stream().noneMatch(texts -> hasInOrder(texts, message.split("…"))))
                .toList();
        assertEquals(List.of(), stale, "on docs/use/TROUBLES.md, and in no class");
    }

    private static boolean hasInOrder(String text, String[] parts) {
        int from = 0;
        for (String part : parts) {
            int at = text.indexOf(part, from);
            if (at < 0) {
                return false;
            }
            from = at + part.length();
        }
        return true;
    }

    /** Returns the string literals of each class of the product, one a line. Literals that only a + parts are joined. */
    private static List<String> textsOfEachClass() throws IOException {
        var classes = new ArrayList<String>();
        for (String module : List.of("codec", "native-bridge", "verticles")) {
            try (Stream<Path> files = HouseTest.sources(ROOT.resolve(module))) {
                for (Path file : files.filter(PagesTest::isMainSource).toList()) {
                    String source = Files.readString(file).replaceAll("\"\\s*\\+\\s*\"", "");
                    classes.add(matches(COMMENT_OR_LITERAL, source).stream()
                            .map(MatchResult::group)
                            .filter(found -> found.startsWith("\""))
                            .map(literal -> literal.replace("\\\"", "\""))
                            .collect(Collectors.joining("\n")));
                }
            }
        }
        return classes;
    }

    private static boolean isMainSource(Path file) {
        String path = file.toString().replace('\\', '/');
        return path.endsWith(".java") && path.contains("/src/main/");
    }

    /** Each option must belong to the command that it follows. */
    @Test
    void commandsOfThePagesAndTheirOptionsExist() throws Exception {
        CommandLine shoal = commandLine().addSubcommand("bench", new Main());
        String script = page("shoal");
        var unknown = new TreeSet<String>();
        int calls = 0;
        for (Path page : pages()) {
            for (String code : code(page)) {
                for (MatchResult call : matches(CALL, code)) {
                    calls++;
                    List<String> words = Stream.of(call.group(1).strip().split("\\s+"))
                            .takeWhile(word -> !word.equals("--"))
                            .toList();
                    // The launcher script handles build, test and package by itself.
                    boolean ofScript = !shoal.getSubcommands().containsKey(words.getFirst())
                            && script.contains("\n  " + words.getFirst() + ")");
                    for (String word : ofScript ? unknownToScript(words) : unknownWords(shoal, words)) {
                        unknown.add(ROOT.relativize(page) + ": " + word + " in shoal " + call.group(1));
                    }
                }
            }
        }
        assertTrue(calls > 200, "only " + calls + " calls were found");
        assertEquals(List.of(), List.copyOf(unknown), "named on a page, unknown to the command line");
    }

    private static List<String> unknownWords(CommandLine root, List<String> words) {
        var unknown = new ArrayList<String>();
        CommandLine command = root;
        for (String word : words) {
            if (command.getSubcommands().containsKey(word)) {
                command = command.getSubcommands().get(word);
            } else if (word.matches("--[a-z].*")) {
                CommandSpec spec = command.getCommandSpec();
                String option = word.split("=")[0];
                if (spec.findOption(option) == null && !spec.negatedOptionsMap().containsKey(option)) {
                    unknown.add(option);
                }
            } else if (word.matches("[a-z][a-z-]*")
                    && (command == root || command.getCommandName().equals("bench"))) {
                return List.of(word);
            }
        }
        return unknown;
    }

    /** The script's usage comment and the parts that it includes name its options. */
    private static List<String> unknownToScript(List<String> words) throws IOException {
        var scripts = new StringBuilder(page("shoal") + page(".ci/suite.sh"));
        try (Stream<Path> files = Files.walk(ROOT.resolve("config"))) {
            for (Path file :
                    files.filter(file -> file.toString().endsWith(".sh")).toList()) {
                scripts.append(Files.readString(file));
            }
        }
        return words.stream()
                .filter(word -> word.startsWith("--") && scripts.indexOf(word) < 0)
                .toList();
    }

    /** Builds the product's own command line, whose root class is not public. */
    private static CommandLine commandLine() throws ReflectiveOperationException {
        Method line = Class.forName("shoal.verticles.cli.ShoalCommand")
                .getDeclaredMethod("line", Environment.class, String[].class);
        line.setAccessible(true);
        return (CommandLine) line.invoke(null, Environment.ofProcess(), new String[0]);
    }

    /**
     * Returns a page's shell blocks and inline code, with continued lines joined and quoted text removed.
     * A signature's prefix, "the text `shoal claim`", is no command.
     */
    private static List<String> code(Path page) throws IOException {
        return Stream.concat(
                        matches("(?ms)^ *```sh\n(.*?)^ *```", Files.readString(page)).stream(),
                        matches("`([^`\n]+)`", prose(page).replace("the text `shoal ", "`")).stream())
                .map(code -> code.group(1).replace("\\\n", " ").replaceAll("(?m)(^| )#.*|'[^'\n]*'|\"[^\"\n]*\"", " "))
                .toList();
    }

    /** Returns the anchors that GitHub gives a page's headings. */
    private static List<String> anchors(Path page) throws IOException {
        return matches("(?m)^#+ (.*)", prose(page)).stream()
                .map(heading -> heading.group(1)
                        .toLowerCase(Locale.ROOT)
                        .replaceAll("[^\\p{L}\\p{N} _-]", "")
                        .replace(' ', '-'))
                .toList();
    }

    private static String prose(Path page) throws IOException {
        return Files.readString(page).replaceAll("(?ms)^ *```.*?^ *```", "");
    }

    private static void collect(String path, JsonNode schema, Map<String, JsonNode> keys) {
        schema.path("properties").properties().forEach(entry -> {
            String key = path.isEmpty() ? entry.getKey() : path + "." + entry.getKey();
            if (entry.getValue().has("properties")) {
                collect(key, entry.getValue(), keys);
            } else {
                keys.put(key, entry.getValue());
            }
        });
    }

    private static List<MatchResult> matches(String pattern, String text) {
        return Pattern.compile(pattern).matcher(text).results().toList();
    }

    private static String page(String name) throws IOException {
        return Files.readString(ROOT.resolve(name));
    }

    private static List<Path> pages() throws IOException {
        try (Stream<Path> docs = Files.walk(ROOT.resolve("docs"));
                Stream<Path> top = Files.list(ROOT)) {
            List<Path> pages = Stream.concat(docs, top)
                    .filter(file -> file.toString().endsWith(".md"))
                    .sorted()
                    .toList();
            assertTrue(pages.size() > 8, pages.toString());
            return pages;
        }
    }
}
