package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.testkit.lab.TestNamespaces;
import shoal.verticles.cli.common.VectorModule;
import shoal.verticles.store.ModelSplitter;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The files of this clone that tests use, and the testbeds that run its program. */
public final class Checkout {
    /** For a tiny model whose answers must last until something happens to them. {@link DraftsIT} kills with drafts. */
    static final String WITHOUT_DRAFTS = "--set=coordinator.drafting=false";

    /** For {@code up}: each of two machines computes some layers. */
    static final String SPLIT = "--set=coordinator.nodes=2";

    /** Five of the bundled model's eight layers fit. Without such a limit, the speeds that a busy computer shows may undo a split. */
    static final String FIVE_LAYERS = "--set=compute.memoryBytes=4470000";

    /** The tests of the README's promises give roles the flags of users too. */
    private static final boolean IS_PROMISE = Boolean.getBoolean("shoal.promise");

    static final JsonMapper JSON = JsonMapper.builder().build();
    static final Path REPOSITORY = Path.of(System.getProperty("shoal.repository"));
    static final Path JAR = Path.of(
            System.getProperty("shoal.jar", REPOSITORY.resolve("shoal.jar").toString()));
    public static final Path MODEL = REPOSITORY.resolve("verticles/src/main/resources/models/stories-q8_0.gguf");

    private static final Set<String> ROLES = Set.of("rendezvous", "coordinator", "node");
    private static final boolean BY_PROCESSES = IS_PROMISE || Boolean.getBoolean("shoal.deep");
    private static final String JAVA =
            Path.of(System.getProperty("java.home"), "bin", "java").toString();
    private static final String WITHOUT_WARM_UP = "--set=coordinator.warmUpSeconds=0";

    private Checkout() {}

    /** Processes of the finished jar, which share this account's cache of models. */
    static Testbed processes(Path directory) {
        return Testbed.ofProcesses(directory, Checkout::command);
    }

    /** For a story, which the quick tests run within their JVM, and the promises and the deep groups by processes. */
    static Testbed story(Path directory) throws IOException {
        return forStories(BY_PROCESSES ? processes(directory).withOwnHomes() : Testbed.inJvm(directory));
    }

    /** The same for a story that cuts or spoils links. Its processes cannot reach a server of the test. */
    static Testbed storyWithLinks(Path directory) throws IOException, InterruptedException {
        return BY_PROCESSES ? forStories(onSwitch(directory, launcher())) : story(directory);
    }

    private static Testbed forStories(Testbed testbed) {
        return testbed.withOptions(WITHOUT_WARM_UP).withoutStalls();
    }

    /** @param shoal the words that start a command */
    static Testbed onSwitch(Path directory, List<String> shoal) throws IOException, InterruptedException {
        TestNamespaces.require();
        return Testbed.onSwitch(
                directory,
                words -> Stream.concat(shoal.stream(), words.stream()).toList());
    }

    private static List<String> command(List<String> words) {
        assertTrue(Files.isRegularFile(JAR), JAR + " is missing; the package phase makes it");
        return command(words.toArray(String[]::new));
    }

    /**
     * The words that start the jar with these arguments, and with the JVM flags that users get. Roles, of which the tests start hundreds
     * for a few seconds each, get the flags that {@code shoal demo} gives them.
     */
    static List<String> command(String... arguments) {
        var command = new ArrayList<String>();
        command.add(JAVA);
        boolean byVectors = List.of(arguments).contains("compute.kernels=vector") || !VectorModule.computesNatively();
        command.addAll(
                ROLES.contains(arguments[0]) && !IS_PROMISE && !(byVectors && arguments[0].equals("node"))
                        ? Relaunch.shortLivedFlags(JAR)
                        : Relaunch.flags(JAR, arguments));
        command.addAll(List.of("-Dshoal.relaunched=true", "-cp", JAR.toString(), Relaunch.class.getName()));
        command.addAll(List.of(arguments));
        return command;
    }

    /** The words that start any command as an installed {@code shoal} does, for scripts. */
    static List<String> launcher() {
        return List.of(
                "sh",
                "-c",
                ". \"$0/config/package/start.sh\" && start \"$@\"",
                REPOSITORY.toString(),
                JAVA,
                JAR.getParent().toString());
    }

    /** For a shell. */
    static String quoted(List<?> words) {
        return words.stream()
                .map(word -> "'" + word.toString().replace("'", "'\\''") + "'")
                .collect(Collectors.joining(" "));
    }

    /** The words of a user, {@code java -jar shoal.jar …}, without any flag. */
    static List<String> plainly(String... arguments) {
        return Stream.concat(Stream.of(JAVA, "-jar", JAR.toString()), Stream.of(arguments))
                .toList();
    }

    /** Splits a model into a seed directory, which it returns. It saves the start of a process. */
    static Path seeds(Testbed testbed, Path model, int shards) {
        try {
            Path seeds = Files.createDirectories(testbed.directory().resolve("seeds"));
            new ModelSplitter().split(model, shards, seeds, "");
            return seeds;
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** The bundled model with another hash. */
    static byte[] variant(int number) throws IOException {
        return Arrays.copyOf(Files.readAllBytes(MODEL), (int) Files.size(MODEL) + 32 * number);
    }

    /** What resources/trained/record.py has recorded under this name. */
    static JsonNode recorded(String name) {
        return JSON.readTree(trained(name + ".json")).path("cases");
    }

    static Path trained(String file) {
        return REPOSITORY.resolve("verticles/app/src/test/resources/trained").resolve(file);
    }
}
