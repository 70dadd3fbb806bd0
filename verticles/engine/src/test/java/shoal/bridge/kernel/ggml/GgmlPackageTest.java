package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@DisabledOnOs(OS.WINDOWS)
class GgmlPackageTest {
    @TempDir
    private Path root;

    private void write(String name, String text) throws IOException {
        Files.createDirectories(root.resolve(name).getParent());
        Files.writeString(root.resolve(name), text).toFile().setExecutable(true);
    }

    private Optional<GgmlPackage> find(String system) {
        return GgmlPackage.find(
                system, root, Map.of("PATH", root + "/bin:.", "HOME", "/home/ann", "LOCALAPPDATA", root + "/local"));
    }

    @ParameterizedTest
    @CsvSource({
        "Windows 11, '', local/Microsoft/WindowsApps/winget.exe, winget.exe install --exact --source winget ggml.llamacpp",
        "Windows 11, '', bin/brew, ''",
        "Mac OS X, '', opt/homebrew/bin/brew, brew install ggml",
        "Mac OS X, '', bin/sh, ''",
        "Linux, 12.11, bin/apt-get, ''",
        "Linux, trixie/sid, bin/brew, brew install ggml",
        "Linux, '', bin/micromamba, micromamba create -y -q -p /home/ann/.local/share/shoal/ggml -c conda-forge 'llama.cpp=*=cpu*'",
        "Linux, forky/sid, bin/brew, apt-get install -y libggml0-backend-vulkan",
        "Linux, 13.2, bin/sh, apt-get install -y libggml1-backend-vulkan",
        "Linux, 14.0, bin/sh, apt-get install -y libggml0-backend-vulkan"
    })
    void takesAManagerThatIsThere(String system, String debian, String program, String command) throws IOException {
        write("etc/debian_version", debian + "\n");
        write(program, "");
        assertEquals(
                command,
                find(system)
                        .map(found -> found.lines(false).getLast().replaceFirst("^\\S*/", ""))
                        .orElse(""));
    }

    /** The simulation is a script for apt-get. */
    @ParameterizedTest
    @CsvSource({
        "etc/arch-release, /usr/lib/libggml-base.so.0.27.0, exit 1, pacman -S --needed --noconfirm ggml-cuda",
        "etc/arch-release, /usr/lib/ollama/libggml-base.so, exit 1, ''",
        "bin/sh, /usr/lib/x86_64-linux-gnu/libggml-base.so.0.27.0, echo Inst libcublas12 x, apt-get install -y --no-install-recommends libggml0-backend-cuda",
        "bin/sh, /usr/lib/x86_64-linux-gnu/libggml-base.so.1.1.1, test $1 = --simulate, apt-get install -y --no-install-recommends libggml1-backend-cuda",
        "bin/sh, /usr/lib/x86_64-linux-gnu/libggml-base.so.1.1.1, exit 100, ''",
        "bin/sh, /usr/lib/x86_64-linux-gnu/libggml-base.so.0.27.0, echo Inst libcuda1 x, ''",
        "bin/sh, /usr/lib/x86_64-linux-gnu/libggml-base.so.0.27.0, echo Remv libggml0-backend-vulkan x, ''",
        "bin/brew, /home/linuxbrew/.linuxbrew/lib/libggml-base.so.1, exit 0, ''",
        "bin/micromamba, /usr/lib/x86_64-linux-gnu/libggml-base.so.1.1.1, exit 100, micromamba create -y -q -p /home/ann/.local/share/shoal/ggml-cuda -c conda-forge 'llama.cpp=*=cuda*'"
    })
    void cudaIsOfferedWhereItFitsTheDriverAndTheInstalledGgml(String file, Path base, String simulation, String command)
            throws IOException {
        write(file, "");
        write("bin/apt-get", "#!/bin/sh\n" + simulation + "\n");
        Map<String, String> environment = Map.of("PATH", root + "/bin", "HOME", "/home/ann");
        assertEquals(Optional.empty(), GgmlPackage.findCuda(root, base, environment));

        write("dev/nvidiactl", "");
        assertEquals(
                command,
                GgmlPackage.findCuda(root, base, environment)
                        .map(found -> found.lines(false).getLast().replaceFirst("^\\S*/", ""))
                        .orElse(""));
    }

    @Test
    void archHasItsOwn() throws IOException {
        write("etc/arch-release", "");
        write("bin/brew", "");
        assertEquals(
                List.of("sudo pacman -S --needed --noconfirm ggml-vulkan"),
                find("Linux").orElseThrow().lines(true));
    }

    @ParameterizedTest
    @CsvSource({
        "/usr/lib/x86_64-linux-gnu, brew install ggml",
        "/usr/local/lib/ollama, apt-get install -y libggml0-backend-vulkan"
    })
    void anOldOneOfAptIsUpgradedByAnotherManager(Path folder, String command) throws IOException {
        write("etc/debian_version", "forky/sid\n");
        write("bin/brew", "");
        GgmlPackage found = GgmlPackage.find("Linux", root, Map.of("PATH", root + "/bin"), !GgmlPackage.isOfApt(folder))
                .orElseThrow();
        assertEquals(command, found.lines(false).getLast().replaceFirst("^\\S*/", ""));
    }

    @ParameterizedTest
    @CsvSource({
        "sources.list, deb http://mirror trixie-backports main, false",
        "sources.list, '# deb http://mirror trixie-backports main', true",
        "sources.list.d/debian.sources, Suites: trixie trixie-backports, false",
        "sources.list.d/debian.sources.bak, Suites: trixie trixie-backports, true"
    })
    void debian13GetsItsBackportsOnlyIfItLacksThem(String file, String line, boolean adds) throws IOException {
        write("etc/debian_version", "13.2\n");
        write("etc/apt/" + file, line + "\n");
        GgmlPackage found = find("Linux").orElseThrow();
        assertEquals(adds, found.lines(true).getFirst().contains("trixie-backports"));
        assertEquals(adds, !found.undo().isEmpty());
    }
}
