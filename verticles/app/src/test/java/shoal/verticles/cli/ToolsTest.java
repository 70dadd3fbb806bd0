package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What {@code ./shoal} does without Maven, a C compiler and npm. The managers are stand-ins; .ci/newcomer.sh has a real one, and no JDK. */
@EnabledOnOs(OS.LINUX)
final class ToolsTest {
    private static final List<String> LOSSES = List.of(
            "shoal: without a C compiler there are no native kernels: models run slower.",
            "shoal: without npm, the page cannot keep a model on a device.");

    @TempDir
    private Path directory;

    private ScriptCheckout checkout;

    @BeforeEach
    void takeTheToolsAway() throws Exception {
        checkout = new ScriptCheckout(directory);
        checkout.shell("rm bin/mvn bin/cc bin/npm; touch calls", 0);
        checkout.program("bin/id", "echo 1000");
        checkout.program("bin/sudo", "printf 'sudo ' >>calls; \"$@\"");
        checkout.variables.put("XDG_DATA_HOME", "/my data");
    }

    private void manager(String name) throws IOException {
        checkout.program("bin/" + name, """
                echo "${0##*/} $*" >>calls
                for word; do
                  case $word in maven) cp bin/javac bin/mvn ;; gcc) cp bin/javac bin/cc ;; npm | node*) cp bin/javac bin/npm ;; esac
                done""");
    }

    private List<String> calls() throws IOException {
        return Files.readAllLines(directory.resolve("calls"));
    }

    /** Builds in a terminal, in which the user types this. */
    private String answering(String answer, int exitCode) throws Exception {
        assumeTrue(Files.exists(directory.resolve("usual/script")), "util-linux's script is missing");
        return checkout.shell(
                "rm -f shoal.jar; echo " + answer + " | script -qec 'bash shoal --version' /dev/null", exitCode);
    }

    @ParameterizedTest
    @CsvSource({
        "apt-get, sudo apt-get install -y --no-install-recommends maven gcc libc6-dev npm",
        "dnf, sudo dnf install -y maven gcc npm",
        "pacman, sudo pacman -S --needed --noconfirm maven gcc npm",
        "brew, brew install maven node",
        "micromamba, micromamba create -y -q -p /my data/shoal/tools -c conda-forge maven gcc nodejs"
    })
    void showsTheCommandAsksOnceAndRunsIt(String manager, String command) throws Exception {
        manager(manager);
        String said = answering("y", 0).replace("\\", "").replaceAll("\\s+", " ");
        assertEquals(command, calls().getLast());
        assertTrue(said.contains(command + " Install?"), said);
        assertEquals(said.indexOf("Install?"), said.lastIndexOf("Install?"), said);
    }

    @Test
    void whoDeclinesTheOptionalToolsIsToldTheLossAndNotAskedAgain() throws Exception {
        manager("dnf");
        String first = answering("r", 0);
        assertTrue(LOSSES.stream().allMatch(first::contains), first);
        String second = answering("y", 0);
        assertTrue(LOSSES.stream().allMatch(second::contains) && !second.contains("Install?"), second);
        assertEquals(List.of("sudo dnf install -y maven"), calls());
        assertTrue(checkout.shoal("build", 0).contains("sudo dnf install -y gcc npm"));
    }

    @Test
    void nothingIsInstalledWithoutConsent() throws Exception {
        manager("dnf");
        assertTrue(answering("n", 1).contains("cannot go on without Maven"));
        assertTrue(checkout.shell("echo y | bash shoal build", 1).contains("SHOAL_INSTALL=yes"));
        assertTrue(
                checkout.shell("SHOAL_INSTALL=maybe bash shoal build", 1).contains("takes yes, user, required or no"));
        assertEquals(List.of(), calls());
    }

    @ParameterizedTest
    @CsvSource({
        "yes, sudo dnf install -y maven gcc npm",
        "required, sudo dnf install -y maven",
        "user, brew install maven node"
    })
    void aVariableAnswersForAScript(String answer, String command) throws Exception {
        manager("dnf");
        manager("brew");
        checkout.variables.put("SHOAL_INSTALL", answer);
        checkout.shoal("build", 0);
        assertEquals(List.of(command), calls());
    }

    @Test
    void aToolThatAptLacksComesFromTheNextManager() throws Exception {
        manager("apt-get");
        manager("brew");
        checkout.program("bin/apt-cache", "echo ' 500 file:/debian stable/main amd64 Packages'");
        checkout.shell("SHOAL_INSTALL=required bash shoal build", 0);
        assertEquals(List.of("brew install maven"), calls());
    }

    /** winget puts zig on the PATH of later terminals only. */
    @Test
    void inGitBashWingetBringsZigForTheKernels() throws Exception {
        checkout.shell("cp bin/javac bin/mvn; cp bin/javac bin/npm", 0);
        checkout.program("bin/cygpath", "echo \"$2\"");
        checkout.program(
                "bin/winget", "zig=Microsoft/WinGet/Packages/$5_Source/zig-1; mkdir -p $zig; cp bin/javac $zig/zig");
        checkout.program("native-bridge/src/main/c/build.sh", "$CC && echo \"$SHOAL_ZIG_TARGET\" >>calls");
        checkout.shell("OSTYPE=msys LOCALAPPDATA=$PWD SHOAL_INSTALL=yes bash shoal build", 0);
        assertEquals(List.of("x86_64-windows-gnu"), calls());
    }

    @Test
    void anOlderMavenFetchesTheNewOneOnceAndBuildsNothing() throws Exception {
        checkout.program("new/apache-maven/bin/mvn", "echo new >>calls");
        checkout.program("bin/mvn", """
                case $* in
                  *--version) echo 'Apache Maven 3.9.9' ;;
                  *apache-maven:*) version=${*}; version=${version#*apache-maven:}; echo fetched >>calls
                    mkdir -p .shoal/unpacked; cp -R new/apache-maven ".shoal/unpacked/apache-maven-${version%%:*}" ;;
                  *) echo old >>calls ;;
                esac""");
        checkout.shoal("build", 0);
        checkout.shoal("build", 0);
        assertEquals(List.of("fetched", "new", "new", "new", "new"), calls());
    }

    @Test
    void aMavenThatCannotBeFetchedIsNamedWithTheWay() throws Exception {
        checkout.program("bin/mvn", "echo 'Apache Maven 3.8.7'; exit 1");
        String said = checkout.shoal("build", 1);
        assertTrue(said.contains("could not fetch Maven") && said.contains("maven.apache.org"), said);
    }

    @Test
    void withoutAManagerItNamesTheWay() throws Exception {
        String said = checkout.shoal("build", 1);
        assertTrue(said.contains("maven.apache.org") && said.contains("nodejs.org"), said);
    }
}
