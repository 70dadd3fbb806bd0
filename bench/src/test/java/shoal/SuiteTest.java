package shoal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Holds the tests' tags, .ci/groups.txt, .ci/promises.txt and the README together, so that no test and no promise drops out unseen. */
class SuiteTest {
    private static final Path ROOT = HouseTest.repository();
    private static final String PROMISE = "promise";
    private static final String DEEP = "deep";

    /** The lines of each group, by its name. */
    private static final Map<String, String> GROUPS = new TreeMap<>();

    private static List<TaggedMethod> tests;
    private static String promises;

    @BeforeAll
    static void read() throws IOException {
        tests = TaggedMethod.all(ROOT);
        assertTrue(tests.size() > 2000, "only " + tests.size() + " tests are compiled");
        promises = Files.readString(ROOT.resolve(".ci/promises.txt"));
        Pattern.compile("(?m)^\\[(.*)]([^\\[]*)")
                .matcher(Files.readString(ROOT.resolve(".ci/groups.txt")))
                .results()
                .forEach(group -> GROUPS.put(group.group(1), group.group(2)));
    }

    @Test
    void eachTestHasOneSizeAndEachDeepTestOneGroup() {
        for (TaggedMethod test : tests) {
            var groups = new HashSet<>(test.tags());
            groups.removeAll(Set.of(PROMISE, DEEP));
            assertTrue(GROUPS.keySet().containsAll(groups), () -> test + " has a tag that is not in .ci/groups.txt");
            assertFalse(test.tags().containsAll(Set.of(PROMISE, DEEP)), () -> test + " has two sizes");
            assertTrue(!test.tags().contains(DEEP) || groups.size() == 1, () -> test + " needs the tag of one group");
        }
    }

    @Test
    void eachGroupRunsSomethingAndGuardsFilesThatExist() {
        List<String> files = HouseTest.sources(ROOT)
                .map(file -> ROOT.relativize(file).toString().replace('\\', '/'))
                .toList();
        GROUPS.forEach((name, lines) -> {
            assertTrue(
                    lines.contains("\nruns ")
                            || tests.stream().anyMatch(test -> test.tags().contains(name)),
                    name + " runs nothing");
            List<String> guards = words("^guards (.*)", lines);
            assertEquals(name.equals(PROMISE), guards.isEmpty(), name + " must guard something");
            for (String guard : guards) {
                Pattern pattern = Pattern.compile(guard.replace("*", ".*"));
                assertTrue(
                        files.stream().anyMatch(pattern.asMatchPredicate()),
                        name + " guards " + guard + ", which is gone");
            }
        });
    }

    @Test
    void eachCommandAndFeatureOfTheReadmeIsAListedPromise() throws IOException {
        String readme = (Files.readString(ROOT.resolve("README.md")) + Files.readString(ROOT.resolve("docs/README.md")))
                .replaceAll("\\]\\([^)]*\\)|[\\[*`]", "");
        List<String> listed = found("^([^#\\s].*)", promises).toList();
        assertEquals(
                List.of(),
                listed.stream().filter(words -> !readme.contains(words)).toList(),
                "not in the README");

        String table = readme.substring(readme.indexOf("## What Shoal does"), readme.indexOf("## Use it"));
        List<String> made = Stream.concat(
                        found("^((?:\\./)?shoal [^#\n]*)", readme),
                        found("^\\| \\w[^|]*\\|(.*)\\|", table)
                                .flatMap(cell -> Stream.of(
                                        cell.replaceAll("\\(.*?\\)", "").split("[,;]"))))
                .map(String::strip)
                .toList();
        assertTrue(made.size() > 20, made::toString);
        assertEquals(
                List.of(),
                made.stream()
                        .filter(each ->
                                listed.stream().noneMatch(words -> words.contains(each) || each.startsWith(words)))
                        .toList(),
                "not in .ci/promises.txt");
    }

    @Test
    void theListedTestsRunEachTimeAndNoOtherHasTheTagOfAPromise() {
        List<String> names = words("^ +(.*)", promises);
        for (String name : names) {
            assertTrue(
                    words("^runs (.*)", GROUPS.get(PROMISE)).contains(name)
                            || tests.stream()
                                    .anyMatch(test ->
                                            test.isNamedBy(name) && !test.tags().contains(DEEP)),
                    name + " is gone, or deep");
        }
        assertEquals(
                List.of(),
                tests.stream()
                        .filter(test ->
                                test.tags().contains(PROMISE) && names.stream().noneMatch(test::isNamedBy))
                        .toList(),
                "not in .ci/promises.txt");
    }

    private static Stream<String> found(String line, String text) {
        return Pattern.compile(line, Pattern.MULTILINE).matcher(text).results().map(result -> result.group(1));
    }

    private static List<String> words(String line, String text) {
        return found(line, text)
                .flatMap(rest -> Stream.of(rest.strip().split(" +")))
                .toList();
    }
}
