package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What the script {@code shoal} does before Java runs. Its Maven and its Java only say that they were called. */
@DisabledOnOs(OS.WINDOWS)
final class ScriptTest {
    @TempDir
    private Path directory;

    private Path jar;

    @BeforeEach
    void copyTheScript() throws IOException {
        for (String script : List.of("shoal", ".ci/suite.sh", "config/package/start.sh")) {
            Files.createDirectories(directory.resolve(script).getParent());
            Files.copy(Path.of(System.getProperty("shoal.repository"), script), directory.resolve(script));
        }
        jar = Files.createFile(directory.resolve("shoal.jar"));
        program("bin/mvn", "echo built");
        program("bin/java", "[ \"$3\" = --version ] && echo \"in $LC_ALL\"");
        program("bin/javac", "");
        Files.writeString(directory.resolve("release"), "JAVA_VERSION=\"25\"\n");
    }

    /** Maven leaves a jar as it was if nothing in it is new; each later command would build again. */
    @Test
    void buildsOnceForASourceThatChangesNothing() throws Exception {
        Files.setLastModifiedTime(jar, FileTime.from(Instant.EPOCH));
        Files.createFile(
                Files.createDirectories(directory.resolve("codec/src/main")).resolve("Source.java"));
        assertEquals("shoal: building shoal.jar …\nbuilt\nin C.UTF-8\n", run("C.UTF-8"));
        assertEquals("in C.UTF-8\n", run("C.UTF-8"));
    }

    /** The suite makes a new jar, and the notes of the one before are of no use to it. */
    @Test
    void takesNotesBeforeTheEndToEndTests() throws Exception {
        program("bin/java", "for word; do [ \"$word\" = rehearse ] && touch \"${0%/*}/rehearsed\"; done");
        program("bin/mvn", "case $* in *failsafe:*) [ -f \"${0%/*}/rehearsed\" ] ;; esac");
        String said = run("C.UTF-8", "test", 0);
        assertTrue(said.contains("end-to-end passed"), said);
    }

    @ParameterizedTest
    @CsvSource({
        "rules,=HouseTest,false",
        "jars,package,false",
        "compute,=shoal/codec,true",
        "network,Level=1,true",
        "end-to-end,failsafe:verify,true"
    })
    void anyLaneFailsTheSuiteAndABrokenBuildRunsNoTests(String lane, String argument, boolean testsRun)
            throws Exception {
        program("bin/mvn", "case $* in *" + argument + "*) echo the reason; exit 3 ;; esac");
        String said = run("C.UTF-8", "test", 1);
        assertTrue(said.contains("the reason\n" + lane + " FAILED"), said);
        assertEquals(testsRun, Files.exists(directory.resolve("target/suite/compute.log")), said);
    }

    @ParameterizedTest
    @CsvSource({"format,spotless:check", "analysis,-Pchecks"})
    void eitherLaneFailsTheLint(String lane, String argument) throws Exception {
        program("bin/mvn", "case $* in *" + argument + "*) exit 3 ;; esac");
        String said = run("C.UTF-8", "lint", 1);
        assertTrue(said.contains(lane + " FAILED"), said);
    }

    /** The lanes go on after a module has failed, and Maven then exits with 0. */
    @Test
    void aFailureThatMavenOnlyPrintsFailsTheSuite() throws Exception {
        program("bin/mvn", "case $* in *--fail-never*Level=1*) echo '[INFO] BUILD FAILURE' ;; esac");
        String said = run("C.UTF-8", "test", 1);
        assertTrue(said.contains("network FAILED") && said.contains("compute passed"), said);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "/peers", "/files", "/serving", "/api", "/app"})
    void buildsForANewSourceInAnyModuleOfVerticles(String module) throws Exception {
        Files.setLastModifiedTime(jar, FileTime.from(Instant.EPOCH));
        Files.createDirectories(directory.resolve("codec/src"));
        Files.createFile(Files.createDirectories(directory.resolve("verticles" + module + "/src/main"))
                .resolve("Source"));
        assertEquals("shoal: building shoal.jar …\nbuilt\nin C.UTF-8\n", run("C.UTF-8"));
    }

    /** The sed of macOS refuses some scripts that GNU's takes. */
    @Test
    void asksAJdkWithoutAReleaseFileAndNeedsNoSed() throws Exception {
        Files.delete(directory.resolve("release"));
        program("bin/sed", "exit 1");
        program("bin/java", "printf 'Picked up JAVA_TOOL_OPTIONS: -Xmx1g\\nopenjdk version \"25.0.1\"\\n' >&2");
        assertEquals(directory + "\n", run("C.UTF-8", "java-home", 0));
    }

    @Test
    void findsTheJdkInsideHomebrewsFolder() throws Exception {
        String home = "libexec/openjdk.jdk/Contents/Home";
        program(home + "/bin/javac", "");
        Files.move(directory.resolve("release"), directory.resolve(home + "/release"));
        assertEquals(directory.resolve(home) + "\n", run("C.UTF-8", "java-home", 0));
    }

    @Test
    void letsJavaKnowAllLettersWhereThereIsNoLocale() throws Exception {
        assertEquals("in C.UTF-8\n", run("C"));
        assertEquals("in C.utf8\n", run("C.utf8"));
    }

    /** The JVM would run the classes in the notes of another jar, such as one that was here before an older one was copied over it. */
    @Test
    void startsFromNotesOnlyIfTheyAreOfThisVeryJar() throws Exception {
        program(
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
        program("bin/java", "for word; do case $word in *.args) echo \"${word##*/}\" ;; esac; done");
        for (String name : List.of("shoal.args", "shoal-web.args")) {
            Files.setLastModifiedTime(
                    Files.writeString(directory.resolve(name), "# fetch\n"), Files.getLastModifiedTime(jar));
        }
        assertEquals("shoal.args\n", run("C.UTF-8", "fetch model.gguf", 0));
        for (String source : List.of(
                "https://localhost/model.gguf",
                "magnet:?ws=https%3A%2F%2Flocalhost",
                "model.torrent",
                "magnet:?xt=urn:btih:0",
                "0 --public")) {
            assertEquals("shoal.args\nshoal-web.args\n", run("C.UTF-8", "fetch " + source, 0));
        }
    }

    private void program(String name, String body) throws IOException {
        Path file = directory.resolve(name);
        Files.createDirectories(file.getParent());
        Files.writeString(file, "#!/bin/sh\n" + body + "\n");
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    private String run(String locale) throws IOException, InterruptedException {
        return run(locale, "--version", 0);
    }

    private String run(String locale, String command, int exitCode) throws IOException, InterruptedException {
        var builder = new ProcessBuilder("bash", directory.resolve("shoal").toString());
        builder.command().addAll(List.of(command.split(" ")));
        builder.redirectErrorStream(true);
        builder.environment().put("JAVA_HOME", directory.toString());
        builder.environment().merge("PATH", directory.resolve("bin").toString(), (path, first) -> first + ":" + path);
        builder.environment().put("LC_ALL", locale);
        builder.environment().remove("HOME"); // services have none
        Process process = builder.start();
        process.getOutputStream().close();
        String said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertTrue(process.waitFor(1, TimeUnit.MINUTES), said);
        assertEquals(exitCode, process.exitValue(), said);
        return said;
    }
}
