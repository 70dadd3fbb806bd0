package shoal.bridge.kernel.ggml;

import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * How this system's package manager installs a ggml with GPU back ends.
 *
 * @param undo a command that takes back what a failed installation has left; empty if the manager leaves nothing
 */
public record GgmlPackage(List<List<String>> commands, List<String> undo, boolean needsRoot) {
    private static final String BACKPORTS = "trixie-backports";
    private static final String BACKPORTS_LIST = "/etc/apt/sources.list.d/shoal-backports.list";
    private static final String CONDA_PREFIX = ".local/share/shoal/ggml";
    private static final String CONDA_CUDA_PREFIX = CONDA_PREFIX + "-cuda";

    /** Lines of apt's simulation. Debian's parts of NVIDIA's driver would break one that came from elsewhere. */
    private static final String HARMFUL = "Remv .*|Inst (libcuda1|libnvidia-|nvidia-)\\S* .*";

    /** Ubuntu gives the code name of the Debian that it is based on. */
    private static final String DEBIAN_WITHOUT_GGML = "|(1[0-2]\\b|bullseye|bookworm|trixie).*";

    /** Empty if no manager here has one. */
    public static Optional<GgmlPackage> find(Map<String, String> environment) {
        return find(System.getProperty("os.name"), Path.of("/"), environment);
    }

    /** A manager that may have a newer one than the installation in this folder. */
    public static Optional<GgmlPackage> findNewer(Path folder, Map<String, String> environment) {
        return find(System.getProperty("os.name"), Path.of("/"), environment, !isOfApt(folder));
    }

    /**
     * A manager that has a CUDA back end for this machine's card. winget and Homebrew have none. It blocks.
     *
     * @param installed the ggml that Shoal uses so far. apt and pacman only add to their own, and conda-forge's stands beside any
     */
    public static Optional<GgmlPackage> findCuda(GgmlFiles installed, Map<String, String> environment) {
        return findCuda(Path.of("/"), installed.base(), environment);
    }

    static Optional<GgmlPackage> findCuda(Path root, Path base, Map<String, String> environment) {
        if (!GpuHardware.hasCuda(root)) {
            return Optional.empty();
        }
        Path folder = base.resolveSibling(".").normalize();
        return cudaOfDebian("libggml" + GgmlFiles.majorVersion(base) + "-backend-cuda", folder, environment)
                .or(() ->
                        ofArch(root, "ggml-cuda").filter(_ -> folder.toString().equals("/usr/lib")))
                .or(() -> ofCondaForge(environment, CONDA_CUDA_PREFIX, "cuda"));
    }

    /** It is in contrib, needs libraries of non-free, and often lags behind the ggml that it must match. So apt is asked first. */
    private static Optional<GgmlPackage> cudaOfDebian(String name, Path folder, Map<String, String> environment) {
        List<String> install = List.of("apt-get", "install", "-y", "--no-install-recommends", name);
        return program("apt-get", environment, Stream.empty())
                .filter(apt -> isOfApt(folder) && isHarmless(apt, install.subList(1, install.size())))
                .map(_ -> new GgmlPackage(List.of(install), List.of(), true));
    }

    private static boolean isHarmless(String apt, List<String> arguments) {
        var simulation = new ProcessBuilder(apt, "--simulate").redirectErrorStream(true);
        simulation.command().addAll(arguments);
        try {
            Process process = simulation.start();
            process.getOutputStream().close();
            try (var said = process.inputReader(StandardCharsets.ISO_8859_1)) {
                return said.readAllLines().stream().noneMatch(line -> line.matches(HARMFUL))
                        && process.onExit().join().exitValue() == 0;
            }
        } catch (IOException unable) {
            return false;
        }
    }

    /** A release of Debian or Ubuntu keeps its version. */
    static boolean isOfApt(Path folder) {
        return folder.toString().matches("/usr/lib/\\w+-linux-gnu");
    }

    static Optional<GgmlPackage> find(String system, Path root, Map<String, String> environment) {
        return find(system, root, environment, true);
    }

    static Optional<GgmlPackage> find(String system, Path root, Map<String, String> environment, boolean withApt) {
        if (system.startsWith("Windows")) {
            return program(
                            "winget.exe",
                            environment,
                            localAppData(environment).map(own -> own + "/Microsoft/WindowsApps"))
                    .map(winget -> of(winget, "install", "--exact", "--source", "winget", "ggml.llamacpp"));
        }
        // A service has a short PATH.
        Stream<String> homebrew = Stream.of("opt/homebrew/bin", "home/linuxbrew/.linuxbrew/bin")
                .map(folder -> root.resolve(folder).toString());
        return ofDebian(root)
                .filter(_ -> withApt)
                .or(() -> ofArch(root, "ggml-vulkan"))
                .or(() -> program("brew", environment, homebrew).map(brew -> of(brew, "install", "ggml")))
                .or(() -> ofCondaForge(environment, CONDA_PREFIX, "cpu"));
    }

    private static GgmlPackage of(String... command) {
        return new GgmlPackage(List.of(List.of(command)), List.of(), false);
    }

    private static Optional<GgmlPackage> ofDebian(Path root) {
        String version = text(root.resolve("etc/debian_version")).strip();
        if (version.matches(DEBIAN_WITHOUT_GGML)) {
            return Optional.empty();
        }
        List<String> update = List.of("apt-get", "update");
        boolean needsBackports = version.startsWith("13."); // Those have ggml 1, and the later releases not yet.
        List<String> install = List.of(
                "apt-get", "install", "-y", needsBackports ? "libggml1-backend-vulkan" : "libggml0-backend-vulkan");
        if (!needsBackports || hasBackports(root.resolve("etc/apt"))) {
            return Optional.of(new GgmlPackage(List.of(update, install), List.of(), true));
        }
        List<String> enable =
                List.of("sh", "-c", "echo deb http://deb.debian.org/debian " + BACKPORTS + " main >" + BACKPORTS_LIST);
        return Optional.of(
                new GgmlPackage(List.of(enable, update, install), List.of("rm", "-f", BACKPORTS_LIST), true));
    }

    /** Arch supports no partial upgrade, so the lists of packages are left as they are. */
    private static Optional<GgmlPackage> ofArch(Path root, String name) {
        return Files.exists(root.resolve("etc/arch-release"))
                ? Optional.of(new GgmlPackage(
                        List.of(List.of("pacman", "-S", "--needed", "--noconfirm", name)), List.of(), true))
                : Optional.empty();
    }

    private static boolean hasBackports(Path apt) {
        return Stream.concat(
                        Stream.of(apt.resolve("sources.list")),
                        Stream.ofNullable(apt.resolve("sources.list.d").toFile().listFiles())
                                .flatMap(Stream::of)
                                .filter(file -> file.getName().matches(".*\\.(list|sources)"))
                                .map(File::toPath))
                .flatMap(file -> text(file).lines())
                .anyMatch(line -> line.matches("\\s*(deb|Suites:)\\s[^#]*" + BACKPORTS + ".*"));
    }

    /** Its builds for the CPU have Vulkan or Metal too. Of those for CUDA, it takes one that the driver supports. */
    private static Optional<GgmlPackage> ofCondaForge(Map<String, String> environment, String folder, String build) {
        return inHome(environment, folder)
                .findFirst()
                .flatMap(prefix -> program("micromamba", environment, Stream.empty())
                        .map(micromamba -> new GgmlPackage(
                                List.of(List.of(
                                        micromamba,
                                        "create",
                                        "-y",
                                        "-q",
                                        "-p",
                                        prefix,
                                        "-c",
                                        "conda-forge",
                                        "llama.cpp=*=" + build + "*")),
                                List.of("rm", "-rf", prefix),
                                false)));
    }

    /** The folders of these packages that are in no usual place. winget tells its own only to a new terminal. */
    public static Stream<String> folders(Map<String, String> environment) {
        return Stream.concat(
                Stream.of(CONDA_PREFIX, CONDA_CUDA_PREFIX).flatMap(folder -> inHome(environment, folder + "/lib")),
                localAppData(environment)
                        .map(own -> own
                                + "/Microsoft/WinGet/Packages/ggml.llamacpp_Microsoft.Winget.Source_8wekyb3d8bbwe"));
    }

    /** Says how to get a ggml with GPU back ends on this system. */
    public static String remedy(Map<String, String> environment) {
        return remedy(find(environment));
    }

    /** @param manager as {@link #find} or {@link #findNewer} has given it */
    public static String remedy(Optional<GgmlPackage> manager) {
        String system = System.getProperty("os.name");
        return manager.map(
                        found -> "Install it with shoal gpu, or: " + String.join(" && ", found.lines(found.needsRoot)))
                .orElse(
                        system.startsWith("Windows")
                                ? "Install App Installer (winget) from the Microsoft Store, then run: shoal gpu"
                                : "Install Homebrew from brew.sh" + (system.startsWith("Mac") ? "" : ", or micromamba")
                                        + ", then run: shoal gpu");
    }

    /** The commands as a user would type them. */
    public List<String> lines(boolean withSudo) {
        return commands.stream()
                .map(command -> command.stream()
                        .map(word -> word.matches("[\\w./:\\\\-]+") ? word : "'" + word.replace("'", "'\\''") + "'")
                        .collect(Collectors.joining(" ", withSudo ? "sudo " : "", "")))
                .toList();
    }

    private static Stream<String> inHome(Map<String, String> environment, String folder) {
        return Stream.ofNullable(environment.get("HOME"))
                .filter(home -> home.startsWith("/"))
                .map(home -> home + "/" + folder);
    }

    private static Stream<String> localAppData(Map<String, String> environment) {
        return Stream.ofNullable(environment.get("LOCALAPPDATA"));
    }

    private static Optional<String> program(String name, Map<String, String> environment, Stream<String> usual) {
        String path = environment.getOrDefault("PATH", environment.getOrDefault("Path", ""));
        return Stream.concat(Stream.of(path.replace("\"", "").split(File.pathSeparator)), usual)
                .map(folder -> new File(folder, name))
                .filter(file -> file.isAbsolute() && (file.canExecute() || isAlias(file)))
                .map(File::toString)
                .findFirst();
    }

    /** The programs of the Microsoft Store are links that cannot be followed. */
    private static boolean isAlias(File file) {
        return file.toString().contains("WindowsApps") && Files.exists(file.toPath(), LinkOption.NOFOLLOW_LINKS);
    }

    private static String text(Path file) {
        try {
            return Files.readString(file, StandardCharsets.ISO_8859_1);
        } catch (IOException absent) {
            return "";
        }
    }
}
