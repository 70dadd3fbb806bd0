package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What the script {@code shoal} does before Java runs. Its Maven and its Java only say that they were called. */
@DisabledOnOs(OS.WINDOWS)
final class ScriptTest {
    @TempDir
    private Path directory;

    private Path jar;
    private ScriptCheckout checkout;

    @BeforeEach
    void copyTheScript() throws IOException {
        checkout = new ScriptCheckout(directory);
        jar = checkout.write("shoal.jar", "");
        checkout.program(
                "bin/mvn", "echo '[INFO] Building Shoal codec 1.0 [2/9]'; echo '[INFO] Compiling 5 source files'");
    }

    /** Maven leaves a jar as it was if nothing in it is new; each later command would build again. */
    @Test
    void buildsOnceForASourceThatChangesNothing() throws Exception {
        Files.setLastModifiedTime(jar, FileTime.from(Instant.EPOCH));
        Files.createFile(
                Files.createDirectories(directory.resolve("codec/src/main")).resolve("Source.java"));
        assertBuilds();
        assertEquals("in C.UTF-8\n", run("C.UTF-8"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "/peers", "/files", "/serving", "/documents", "/api", "/machine", "/app"})
    void buildsForANewSourceInAnyModuleOfVerticles(String module) throws Exception {
        Files.setLastModifiedTime(jar, FileTime.from(Instant.EPOCH));
        Files.createDirectories(directory.resolve("codec/src"));
        Files.createFile(Files.createDirectories(directory.resolve("verticles" + module + "/src/main"))
                .resolve("Source"));
        assertBuilds();
    }

    /** The sed of macOS refuses some scripts that GNU's takes. */
    @Test
    void asksAJdkWithoutAReleaseFileAndNeedsNoSed() throws Exception {
        Files.delete(directory.resolve("release"));
        checkout.program("bin/sed", "exit 1");
        checkout.program(
                "bin/java", "printf 'Picked up JAVA_TOOL_OPTIONS: -Xmx1g\\nopenjdk version \"25.0.1\"\\n' >&2");
        assertEquals(directory + "\n", checkout.shoal("java-home", 0));
    }

    @Test
    void findsTheJdkInsideHomebrewsFolder() throws Exception {
        String home = "libexec/openjdk.jdk/Contents/Home";
        checkout.program(home + "/bin/javac", "");
        Files.move(directory.resolve("release"), directory.resolve(home + "/release"));
        assertEquals(directory.resolve(home) + "\n", checkout.shoal("java-home", 0));
    }

    @Test
    void letsJavaKnowAllLettersWhereThereIsNoLocale() throws Exception {
        assertEquals("in C.UTF-8\n", run("C"));
        assertEquals("in C.utf8\n", run("C.utf8"));
    }

    /** Java takes no category of the locale if one is missing. */
    @ParameterizedTest
    @ValueSource(strings = {"LC_CTYPE=UTF-8", "LANG=C.utf8 LC_TIME=xx_XX.UTF-8"})
    @EnabledOnOs(OS.LINUX)
    void alsoWhereSshHasBroughtALocaleThatIsNotInstalled(String variables) throws Exception {
        checkout.variables.remove("LC_ALL");
        assertEquals("in C.UTF-8\n", checkout.shell(variables + " bash shoal --version", 0));
    }

    @Test
    void inGitBashJavaKeepsStandardError() throws Exception {
        checkout.program("bin/java", "echo \"$1 $2\" >&2");
        checkout.program("bin/cygpath", "echo \"C:/${2##*/}\"");
        Files.setLastModifiedTime(checkout.write("shoal.args", "# fetch\n"), Files.getLastModifiedTime(jar));
        assertEquals("-jar C:/shoal.jar\n", checkout.shell("OSTYPE=msys bash shoal demo", 0));
    }

    @Test
    void otherSystemsKeepTheirKernelsThroughABuild() throws Exception {
        checkout.program("bin/zig", "");
        checkout.program(
                "native-bridge/src/main/c/build.sh",
                "[ \"$SHOAL_ZIG_TARGET\" != aarch64-macos ] || { mkdir -p \"$1/macos-aarch64\"; echo >>\"$1/macos-aarch64/built\"; }");
        assertTrue(checkout.shoal("kernels amiga", 1).contains("takes windows, macos"));
        Files.setLastModifiedTime(jar, FileTime.from(Instant.EPOCH));
        checkout.shoal("kernels macos", 0);
        checkout.shoal("build", 0);
        Path kernels = directory.resolve("shoal-kernels/macos-aarch64/built");
        assertEquals(2, Files.readAllLines(kernels).size());
        assertEquals(Files.getLastModifiedTime(jar), Files.getLastModifiedTime(kernels));
    }

    /** The JVM would run the classes in the notes of another jar, such as one that was here before an older one was copied over it. */
    @Test
    void startsFromNotesOnlyIfTheyAreOfThisVeryJar() throws Exception {
        checkout.program(
                "bin/java",
                "for word; do case $word in *.args | *AOTCache* | -jar) echo \"${word##*/}\" ;; esac; done");
        Path flags = Files.writeString(directory.resolve("shoal.args"), "# fetch --version\n");
        Path notes = Files.createFile(directory.resolve("shoal.aot"));
        FileTime made = Files.getLastModifiedTime(jar);
        FileTime earlier = FileTime.from(made.toInstant().minusSeconds(60));
        FileTime later = FileTime.from(made.toInstant().plusSeconds(60));
        Files.setLastModifiedTime(flags, made);
        Files.setLastModifiedTime(notes, made);
        assertEquals("shoal.args\nshoal.aot\n", run("C.UTF-8"));
        Files.setLastModifiedTime(notes, later);
        assertEquals("shoal.args\n", run("C.UTF-8"));
        for (FileTime other : List.of(earlier, later)) {
            Files.setLastModifiedTime(jar, other);
            assertEquals("-jar\n", run("C.UTF-8"));
        }
    }

    @Test
    void addsTheFlagsForTlsAndSha1OnlyWhereTheyAreNeeded() throws Exception {
        checkout.program("bin/java", "for word; do case $word in *.args) echo \"${word##*/}\" ;; esac; done");
        for (String name : List.of("shoal.args", "shoal-web.args")) {
            Files.setLastModifiedTime(
                    Files.writeString(directory.resolve(name), "# fetch\n"), Files.getLastModifiedTime(jar));
        }
        assertEquals("shoal.args\n", checkout.shoal("fetch model.gguf", 0));
        for (String source : List.of(
                "https://localhost/model.gguf",
                "magnet:?ws=https%3A%2F%2Flocalhost",
                "model.torrent",
                "magnet:?xt=urn:btih:0",
                "0 --public")) {
            assertEquals("shoal.args\nshoal-web.args\n", checkout.shoal("fetch " + source, 0));
        }
    }

    private void assertBuilds() throws IOException, InterruptedException {
        String said = run("C.UTF-8");
        assertTrue(
                said.matches("(?s)shoal: building shoal.jar …\n.*:\\d\\d  compiling codec\n.* built\nin C.UTF-8\n"),
                said);
    }

    private String run(String locale) throws IOException, InterruptedException {
        checkout.variables.put("LC_ALL", locale);
        return checkout.shoal("--version", 0);
    }
}
