package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What {@code ./shoal test} and {@code ./shoal lint} ask of Maven, and what they make of its answers. */
@DisabledOnOs(OS.WINDOWS)
final class SuiteScriptTest {
    @TempDir
    private Path directory;

    private ScriptCheckout checkout;

    @BeforeEach
    void writeASuite() throws IOException {
        checkout = new ScriptCheckout(directory);
        checkout.write("codec/src/test/java/shoal/codec/PureTest.java", "@Test");
        checkout.write("verticles/peers/src/test/java/shoal/verticles/SocketTest.java", "@Test");
        checkout.write("verticles/app/src/test/java/shoal/verticles/WholeIT.java", "@Test");
        checkout.write("verticles/app/src/test/java/shoal/verticles/DearIT.java", "@Tag(\"deep\")\n@Tag(\"dear\")\n");
        checkout.write(".ci/groups.txt", """
                [promise]
                [dear]
                needs   pocl
                guards  */main/*/gpu/*
                [scripted]
                guards  config/package
                runs    bin/check
                """);
        checkout.program(".ci/install.sh", "echo \"installs $*\"");
        checkout.program("bin/python3", "");
        checkout.program("bin/check", "");
        checkout.program("bin/mvn", "echo \"$*\"");
    }

    private String log(String name) throws IOException {
        return Files.readString(directory.resolve("target/suite/" + name + ".log"));
    }

    /** The suite makes a new jar, and the caches of the one before are of no use to it. */
    @Test
    void writesTheAotCachesBeforeTheEndToEndTests() throws Exception {
        checkout.program("bin/java", "for word; do [ \"$word\" = rehearse ] && touch \"${0%/*}/rehearsed\"; done");
        checkout.program("bin/mvn", "case $* in *failsafe:*) [ -f \"${0%/*}/rehearsed\" ] ;; esac");
        String said = checkout.shoal("test", 0);
        assertTrue(said.contains("end-to-end passed"), said);
    }

    @ParameterizedTest
    @CsvSource({
        "shoal: the build failed, test-compile, false",
        "shoal: the build failed, package, false",
        "compute FAILED, PureTest, true",
        "network FAILED, SocketTest, true",
        "end-to-end FAILED, WholeIT, true"
    })
    void anyLaneFailsTheSuiteAndABrokenBuildRunsNoTests(String verdict, String argument, boolean testsRun)
            throws Exception {
        checkout.program("bin/mvn", "case $* in *" + argument + "*) echo the reason; exit 3 ;; esac");
        String said = checkout.shoal("test", 1);
        assertTrue(said.contains("the reason\n" + verdict), said);
        assertEquals(testsRun, Files.exists(directory.resolve("target/suite/quick/compute.log")), said);
    }

    @ParameterizedTest
    @CsvSource({"format,spotless:check", "analysis,-Pchecks"})
    void eitherLaneFailsTheLint(String lane, String argument) throws Exception {
        checkout.program("bin/mvn", "case $* in *" + argument + "*) exit 3 ;; esac");
        String said = checkout.shoal("lint", 1);
        assertTrue(said.contains(lane + " FAILED"), said);
    }

    @Test
    void theLanesRunInABashWithoutBashpid() throws Exception {
        checkout.variables.put(
                "BASH_ENV", checkout.write("old-bash", "unset BASHPID").toString());
        String said = checkout.shoal("test", 0);
        assertTrue(said.contains("compute passed"), said);
    }

    /** The lanes go on after a module has failed, and Maven then exits with 0. */
    @ParameterizedTest
    @ValueSource(
            strings = {"[ERROR] BUILD FAILURE", "[INFO] BUILD FAILURE", "[ERROR] Tests run: 9, Failures: 1 <<< FAILURE!"
            })
    void aFailureThatMavenOnlyPrintsFailsTheSuite(String line) throws Exception {
        checkout.program("bin/mvn", "case $* in *SocketTest*) echo '" + line + "' ;; esac");
        String said = checkout.shoal("test", 1);
        assertTrue(said.contains("network FAILED") && said.contains("compute passed"), said);
    }

    @Test
    void aDeepGroupInstallsWhatItNeedsAndPrintsItsNewSeed() throws Exception {
        String said = checkout.shoal("test --deep dear", 0);
        String seed = said.replaceFirst("(?s).*the seed of this run is (\\d+).*", "-Dshoal.seed=$1 ");
        assertTrue(said.contains("installs pocl") && !said.contains("scripted"), said);
        assertTrue(log("dear/end-to-end").matches("(?s).*=shoal/verticles/DearIT .*-Dgroups=dear .*" + seed + ".*"));
        assertFalse(checkout.shoal("test --deep dear", 0).contains("building"));
        assertFalse(log("dear/end-to-end").contains(seed));
    }

    @Test
    void theFullSuiteHasAllSizesWithFixedSeedsAndNamesTheGroupThatFailed() throws Exception {
        checkout.program("bin/check", "exit 1");
        String said = checkout.shoal("test --full", 1);
        assertTrue(
                said.matches(
                        "(?s).*quick tests: passed.*promise: passed.*dear: passed.*--deep scripted --seed fixed\n"),
                said);
        assertFalse(log("quick/end-to-end").contains("DearIT"));
        assertFalse(log("dear/end-to-end").contains("shoal.seed"));
    }

    @ParameterizedTest
    @CsvSource({
        "codec/src/main/java/gpu/New.java, dear",
        "verticles/app/src/test/java/shoal/verticles/DearIT.java, dear",
        "config/package/start.sh, scripted",
        "README.md, shoal: no deep group guards a file that has changed."
    })
    void sinceARevisionOnlyTheGroupsOfChangedFilesRun(String file, String groups) throws Exception {
        String commit = "git add -A && git -c user.name=test -c user.email=test@localhost commit -qm change";
        checkout.shell("git init -q && " + commit + " && mkdir -p codec/src/main/java/gpu && echo >>" + file, 0);
        assertEquals(
                groups, checkout.shoal("test --deep --list --since HEAD", 0).strip());
        checkout.shell(commit, 0);
        assertEquals(
                groups, checkout.shoal("test --deep --list --since=HEAD~1", 0).strip());
    }

    @ParameterizedTest
    @CsvSource({
        "--deep dea, no deep group 'dea'",
        "--deep --since, takes a commit",
        "--deep --seed x, takes the number",
        "--fast, It takes:"
    })
    void aWrongWordIsRefusedBeforeTheBuild(String words, String reason) throws Exception {
        String said = checkout.shoal("test " + words, 1);
        assertTrue(said.contains(reason) && !said.contains("building"), said);
    }
}
