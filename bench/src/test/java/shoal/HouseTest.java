package shoal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertIterableEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.tngtech.archunit.core.domain.Dependency;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.core.dht.TrespasserManager;

/**
 * The walls of the house: which package may use which, and who alone may use a library. A new package, or a new arrow between
 * packages, begins with its line in packages.txt. docs/ARCHITECTURE.md says why the walls stand where they do.
 */
class HouseTest {
    /** Each module may use those before it. */
    private static final List<String> MODULES = List.of(
            "codec",
            "native-bridge",
            "verticles/core",
            "verticles/testkit",
            "verticles/engine",
            "verticles/library",
            "verticles/langchain4j",
            "verticles/spring-ai",
            "verticles/peers",
            "verticles/files",
            "verticles/torrents",
            "verticles/serving",
            "verticles/documents",
            "verticles/api",
            "verticles/machine",
            "verticles/app",
            "bench");

    /** The packages that simulations run. Chat templates are apart, since they ask for the date and make ids of calls. */
    private static final String PURE = "shoal\\.(codec(?!\\.text)|core|testkit(?!\\.lab))\\..*";

    /** Package (without {@code shoal.}) → packages it may use beside its own, in the order of packages.txt. */
    private static final Map<String, List<String>> ARROWS = readArrows();

    /** What starts a machine, a role or a tracker, and the arguments of that. */
    private static final Set<String> STARTS = Set.of(
            "DownloadingModel",
            "InvitedMembership",
            "LocalSwarm",
            "Machine",
            "Membership",
            "OwnTracker",
            "OwnerMembership",
            "RoleMembership");

    private static JavaClasses house;

    private static Map<String, List<String>> readArrows() {
        var arrows = new LinkedHashMap<String, List<String>>();
        try (InputStream table = HouseTest.class.getResourceAsStream("packages.txt")) {
            new String(table.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(line -> !line.isBlank() && !line.startsWith("#"))
                    .map(line -> List.of(line.split(":? +|:$")))
                    .forEach(words -> arrows.put(words.getFirst(), words.subList(1, words.size())));
        } catch (IOException unreadable) {
            throw new UncheckedIOException(unreadable);
        }
        return arrows;
    }

    /** @param violations of the classes given, one line each; empty if the rule holds */
    private record Rule(String name, Function<JavaClasses, List<String>> violations) {
        @Override
        public String toString() {
            return name;
        }
    }

    static List<Rule> rules() {
        return List.of(
                new Rule("packages use only those that they may", HouseTest::crossings),
                new Rule(
                        "a name says what a class is for",
                        classes -> classes.stream()
                                .filter(each ->
                                        each.getSimpleName().matches(".*(Utils?|Helper|(?<!Trust)Manager|Impl)"))
                                .map(JavaClass::getName)
                                .toList()),
                new Rule("text does not depend on the default locale", HouseTest::defaultLocaleCalls),
                new Rule("only the environment reaches for the process", HouseTest::globalUses),
                alone(
                        "the inside of a running machine",
                        name -> name.matches(
                                "shoal\\.verticles\\.launcher\\.(Machine\\$Running|LocalCoordinators|CoordinatorConfig|Part)"),
                        "verticles.launcher",
                        "verticles.machine",
                        "bench"),
                never(
                        "commands see only the machine's start, client, settings and service",
                        "shoal\\.(verticles\\.cli(\\..*)?|(codec|core)\\..*)",
                        name -> name.matches("shoal\\.verticles\\.(machine|launcher)\\.[A-Z].*")
                                && !STARTS.contains(name.replaceAll(".*\\.|\\$.*", ""))),
                alone("Bouncy Castle", under("org.bouncycastle"), "verticles.identity"),
                alone(
                        "Netty",
                        under("io.netty").and(under("io.netty.buffer").negate()),
                        "verticles.lan",
                        "verticles.environment",
                        "verticles.testbed",
                        "verticles.quic",
                        "verticles.torrent.tcp",
                        "verticles.torrent.webrtc"),
                alone(
                        "Netty's buffers",
                        under("io.netty.buffer"),
                        "verticles.lan",
                        "verticles.testbed",
                        "verticles.quic",
                        "verticles.peer",
                        "verticles.torrent.tcp"),
                alone(
                        "Vert.x QUIC and its inner classes",
                        name -> name.startsWith("io.vertx.core.net.Quic")
                                || name.matches("io\\.vertx\\..*\\.(impl|internal)\\..*"),
                        "verticles.bus",
                        "verticles.quic",
                        "verticles.torrent.tcp"),
                alone("Hazelcast", under("com.hazelcast").or(under("io.vertx.spi.cluster")), "verticles.bus"),
                alone("the Vector API", under("jdk.incubator.vector"), "bridge.kernel.vector", "bridge.hash"),
                alone("Vert.x Web", under("io.vertx.ext.web"), "verticles.api"),
                alone("OpenTelemetry", under("io.opentelemetry"), "verticles.trace"),
                alone("Micrometer", under("io.micrometer"), "verticles.api"),
                alone("picocli", under("picocli"), "verticles.cli", "bench"),
                alone(
                        "image decoding",
                        under("javax.imageio")
                                .or(under("java.awt")
                                        .and(under("java.awt.geom")
                                                .or("java.awt.Shape"::equals)
                                                .negate())),
                        "verticles.image"),
                alone("webrtc-java", under("dev.onvoid"), "verticles.torrent.webrtc"),
                alone("PDFBox", under("org.apache.pdfbox").or(under("org.apache.fontbox")), "verticles.document"),
                alone("docx4j", under("org.docx4j"), "verticles.document"),
                alone("jsoup", under("org.jsoup"), "verticles.document"),
                alone("Mime4j", under("org.apache.james"), "verticles.document"),
                alone("jmDNS", under("javax.jmdns"), "verticles.lan"),
                alone("the QR encoder", under("io.nayuki"), "verticles.cli.common", "verticles.api.page"),
                alone("JLine", under("org.jline"), "verticles.cli.common", "verticles.cli.model"),
                alone("Logback", under("ch.qos.logback"), "verticles.cli"),
                alone("the schema validator", under("com.networknt"), "verticles.config"),
                alone(
                        "Jackson",
                        under("tools.jackson"),
                        "codec.command",
                        "engine.convert",
                        "codec.text",
                        "testkit.lab",
                        "library",
                        "langchain4j",
                        "verticles",
                        "bench"),
                libraryNever(
                        "libraries but Jackson",
                        name -> name.contains(".")
                                && !name.matches("(java|shoal|org\\.jspecify|tools\\.jackson)\\..*")),
                libraryNever(
                        "log and prints nothing",
                        name -> name.matches("java\\.(util\\.logging\\..*|lang\\.System\\$Logger|io\\.PrintStream)")),
                alone("Vert.x", under("io.vertx"), "verticles", "bench"),
                alone("a logger", under("org.slf4j"), "verticles", "bench"),
                alone("JMH", under("org.openjdk.jmh"), "bench"),
                pureNever(
                        "threads",
                        under("java.util.concurrent")
                                .or(
                                        Set.of("java.lang.Thread", "java.util.Timer", "java.lang.ProcessBuilder")
                                                ::contains)),
                pureNever(
                        "files",
                        under("java.nio.file")
                                .or(under("java.nio.channels"))
                                .or(name -> name.matches("java\\.io\\.(.*File.*|Reader|Writer|PrintStream|Console)"))),
                pureNever(
                        "sockets",
                        name -> name.startsWith("java.net.")
                                && !Set.of("java.net.URI", "java.net.URLEncoder", "java.net.URLDecoder")
                                        .contains(name)),
                pureNever(
                        "libraries",
                        name -> !name.matches("(java|shoal|org\\.jspecify|tools\\.jackson)\\..*")
                                && name.contains(".")),
                pureNever("loggers", name -> name.startsWith("java.util.logging") || name.contains("System$Logger")),
                new Rule(
                        "formats and decisions ask no clock and no chance of their own",
                        classes -> calls(
                                classes,
                                call -> call.matches("java\\.lang\\.System\\.(nanoTime|currentTimeMillis|getenv|exit)")
                                        || call.matches("java\\.time\\.[A-Za-z]+\\.(now|system.*)")
                                        || call.matches("java\\.lang\\.Math\\.random|java\\.util\\.UUID\\.randomUUID")
                                        || call.matches("java\\.util\\.Random\\.<init>")
                                        || call.matches("java\\.security\\.SecureRandom\\..*")
                                        || call.matches("java\\.util\\.random\\.RandomGenerator\\.(of|getDefault)"))));
    }

    @BeforeAll
    static void readClasses() {
        List<Path> roots = MODULES.stream()
                .map(module -> repository().resolve(module).resolve("target/classes"))
                .toList();
        for (Path root : roots) {
            assertTrue(Files.isDirectory(root), root + " is missing: build all modules first");
        }
        house = new ClassFileImporter()
                .withImportOption(location -> !location.contains("/picocli/")) // compiled beside us
                .importPaths(roots);
        assertTrue(house.size() > 300, "only " + house.size() + " classes were read");
    }

    @ParameterizedTest
    @MethodSource("rules")
    void holds(Rule rule) {
        List<String> violations = rule.violations().apply(house);
        assertTrue(violations.isEmpty(), () -> rule + ":\n" + String.join("\n", violations));
    }

    /** One class that breaks every rule: a rule that lets it pass would let anything pass. */
    @ParameterizedTest
    @MethodSource("rules")
    void canBeBroken(Rule rule) {
        JavaClasses trespasser = new ClassFileImporter().importClasses(TrespasserManager.class);
        assertFalse(rule.violations().apply(trespasser).isEmpty(), rule + " does not see " + TrespasserManager.class);
    }

    @Test
    void theTableIsSortedAndHasEachPackageWithTheArrowsThatItUses() {
        var found = new TreeMap<String, Set<String>>();
        house.stream()
                .map(JavaClass::getPackageName)
                .filter(name -> !name.endsWith("jmh_generated"))
                .forEach(name -> found.put(room(name), new TreeSet<>()));
        arrows(house).forEach(use -> found.get(origin(use)).add(target(use)));
        assertIterableEquals(lines(found), lines(ARROWS), "what the code has, and packages.txt");
    }

    private static List<String> lines(Map<String, ? extends Collection<String>> arrows) {
        return arrows.entrySet().stream()
                .map(each -> (each.getKey() + ": " + String.join(" ", each.getValue())).strip())
                .toList();
    }

    /** An arrow that points up could not be compiled, and a package in two modules would hide one. */
    @Test
    void everyPackageLiesInOneModuleAndMayUseNoneAboveIt() {
        var floors = new TreeMap<String, Integer>();
        var wrong = new TreeSet<String>();
        for (JavaClass each : house) {
            Path file = Path.of(each.getSource().orElseThrow().getUri());
            int floor = IntStream.range(0, MODULES.size())
                    .filter(i ->
                            file.startsWith(repository().resolve(MODULES.get(i)).normalize()))
                    .findFirst()
                    .orElseThrow();
            String room = room(each.getPackageName());
            if (floors.computeIfAbsent(room, _ -> floor) != floor) {
                wrong.add(room + " lies in two modules");
            }
        }
        ARROWS.forEach((from, targets) -> targets.stream()
                .filter(to -> floors.getOrDefault(to, 0) > floors.getOrDefault(from, MODULES.size()))
                .forEach(to -> wrong.add(from + " may use " + to + ", which lies in a module above it")));
        assertEquals(Set.of(), wrong);
    }

    @Test
    void everyPackageSaysItsJobAndIsNullMarked() throws IOException {
        var wrong = new ArrayList<String>();
        for (String module : MODULES) {
            Path root = repository().resolve(module).resolve("src/main/java");
            try (Stream<Path> files = Files.walk(root)) {
                Set<Path> packages = files.filter(file -> file.toString().endsWith(".java"))
                        .map(Path::getParent)
                        .collect(Collectors.toCollection(TreeSet::new));
                for (Path each : packages) {
                    Path info = each.resolve("package-info.java");
                    String text = Files.exists(info) ? Files.readString(info) : "";
                    if (!text.startsWith("/**") || !text.contains("@NullMarked")) {
                        wrong.add(root.relativize(each) + " has no package-info.java with a sentence and @NullMarked");
                    }
                }
            }
        }
        assertEquals(List.of(), wrong);
    }

    // ------------------------------------------------------------------------------------------ how rules read classes

    static Path repository() {
        return Path.of(System.getProperty("shoal.repository", ".")).toAbsolutePath();
    }

    private static String room(String packageName) {
        return packageName.replaceFirst("^shoal\\.", "");
    }

    private static String targetOf(Dependency dependency) {
        return dependency.getTargetClass().getBaseComponentType().getName();
    }

    private static Stream<Dependency> uses(JavaClasses classes) {
        return classes.stream()
                .filter(each -> !each.getPackageName().endsWith("jmh_generated"))
                .flatMap(each -> each.getDirectDependenciesFromSelf().stream());
    }

    private static String origin(Dependency use) {
        return room(use.getOriginClass().getPackageName());
    }

    private static String target(Dependency use) {
        return room(use.getTargetClass().getBaseComponentType().getPackageName());
    }

    private static Stream<Dependency> arrows(JavaClasses classes) {
        return uses(classes)
                .filter(use -> targetOf(use).startsWith("shoal."))
                .filter(use -> !origin(use).equals(target(use)));
    }

    private static List<String> crossings(JavaClasses classes) {
        return arrows(classes)
                .filter(use -> !ARROWS.getOrDefault(origin(use), List.of()).contains(target(use)))
                .map(Dependency::getDescription)
                .sorted()
                .toList();
    }

    private static Predicate<String> under(String packageName) {
        return name -> name.startsWith(packageName + ".");
    }

    /** @param rooms packages; what lies below them is meant too */
    private static Rule alone(String what, Predicate<String> library, String... rooms) {
        return new Rule(
                what + " is used in " + String.join(", ", rooms) + " alone",
                classes -> uses(classes)
                        .filter(use -> library.test(targetOf(use)))
                        .filter(use -> Stream.of(rooms).noneMatch(room -> {
                            String from = room(use.getOriginClass().getPackageName());
                            return from.equals(room) || from.startsWith(room + ".");
                        }))
                        .map(Dependency::getDescription)
                        .sorted()
                        .toList());
    }

    private static Rule pureNever(String what, Predicate<String> forbidden) {
        return never("formats and decisions have no " + what, PURE, forbidden);
    }

    /** The library's users choose their own frameworks and logging, and they get the codec with it. */
    private static Rule libraryNever(String what, Predicate<String> forbidden) {
        return never("the library has no " + what, "shoal\\.(library|(codec|core)\\..*)", forbidden);
    }

    private static Rule never(String name, String packages, Predicate<String> forbidden) {
        return new Rule(
                name,
                classes -> uses(classes)
                        .filter(use -> use.getOriginClass().getPackageName().matches(packages))
                        .filter(use -> forbidden.test(targetOf(use)))
                        .map(Dependency::getDescription)
                        .sorted()
                        .toList());
    }

    /** Calls and method references that format, parse or fold case, and are given no locale. */
    private static List<String> defaultLocaleCalls(JavaClasses classes) {
        Pattern sensitive = Pattern.compile(String.join(
                "|",
                "java\\.lang\\.String\\.(format|formatted|toLowerCase|toUpperCase)",
                "java\\.io\\.(PrintStream|PrintWriter|Console)\\.(format|printf)",
                "java\\.text\\.(\\w+Format(Symbols)?|Collator)\\.(<init>|get\\w*Instance)",
                "java\\.text\\.MessageFormat\\.format",
                "java\\.time\\.format\\.\\w+\\.(ofPattern|ofLocalized\\w+|toFormatter)",
                "java\\.util\\.((Formatter|Scanner)\\.<init>|Calendar\\.getInstance|Locale\\.getDefault)"));
        return classes.stream()
                .filter(each -> !each.getPackageName().endsWith("jmh_generated"))
                .flatMap(each -> each.getCodeUnitAccessesFromSelf().stream())
                .filter(call -> sensitive
                        .matcher(call.getTargetOwner().getName() + "." + call.getName())
                        .matches())
                .filter(call -> !call.getTarget().getFullName().contains("java.util.Locale,")
                        && !call.getTarget().getFullName().endsWith("java.util.Locale)"))
                .map(call -> call.getDescription())
                .sorted()
                .toList();
    }

    /**
     * Variables, streams, hooks, the exit, the throttle and the user's secret come from an {@code Environment}. Exempt are the entry points of
     * processes, and the loading of native libraries, which a process has only once.
     */
    private static List<String> globalUses(JavaClasses classes) {
        Pattern global = Pattern.compile(String.join(
                "|",
                "java\\.lang\\.System\\.(in|out|err|(getenv|console|exit|setIn|setOut|setErr)\\(.*)",
                "java\\.lang\\.Runtime\\.(exit|halt|\\w+ShutdownHook)\\(.*",
                "java\\.nio\\.file\\.Files\\.createTemp\\w+\\(java\\.lang\\.String.*",
                "shoal\\..*\\.(Environment\\.ofProcess|LocalSecret\\.ofUser|ProcessEnd\\.exit|cpu\\.Throttle\\.limit)\\(.*",
                "shoal\\..*\\.QuicEndpoint\\$Settings\\.<init>\\((?!.*LocalSecret).*"));
        Pattern exempt = Pattern.compile(String.join(
                "|",
                "(bench|testkit\\.lab|verticles\\.(environment|testbed))\\..*",
                "verticles\\.(cli\\.(Main|Relaunch|WindowsChild)|document\\.ReaderMain)",
                "engine\\.gpu\\..*|bridge\\.(library|kernel\\.(cuda|opencl))\\..*|bridge\\.kernel\\.(device\\.KernelCache|ggml\\.GgmlFiles)",
                // These have the defaults for tests and benches that make no environment.
                "verticles\\..*\\.(LocalSecret|QuicEndpoint\\$Settings|ConsoleLog\\$StandardError)"));
        return classes.stream()
                .filter(each -> !exempt.matcher(room(each.getName())).matches())
                .flatMap(each -> each.getAccessesFromSelf().stream())
                .filter(use -> global.matcher(use.getTarget().getFullName()).matches())
                .map(use -> use.getDescription())
                .sorted()
                .toList();
    }

    private static List<String> calls(JavaClasses classes, Predicate<String> forbidden) {
        return classes.stream()
                .filter(each -> each.getPackageName().matches(PURE))
                .flatMap(each -> each.getCodeUnitAccessesFromSelf().stream())
                .filter(call -> forbidden.test(
                        call.getTargetOwner().getName() + "." + call.getTarget().getName()))
                .map(Object::toString)
                .sorted()
                .toList();
    }

    /** All below this path, but for the folders that other tests write to meanwhile. */
    static Stream<Path> sources(Path path) {
        Stream<Path> inner = Stream.ofNullable(path.toFile().list())
                .flatMap(Stream::of)
                .filter(name -> !name.matches("target|node_modules|\\.git"))
                .flatMap(name -> sources(path.resolve(name)));
        return Stream.concat(Stream.of(path), inner);
    }
}
