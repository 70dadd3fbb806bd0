package shoal.bridge.kernel.ggml;

import static shoal.bridge.library.InstalledLibrary.real;

import java.io.File;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.ForeignWriters;

/**
 * One installation of ggml. Its parts are never mixed with another's, since back ends depend on the base library's inner structures.
 *
 * @param backends the builds of each back end, by the name in their files, such as {@code vulkan}
 */
public record GgmlFiles(Path base, Map<String, List<Path>> backends) {
    public static final String VARIABLE = "SHOAL_GGML";
    public static final String CPU = "cpu";
    public static final String CUDA = "cuda";

    private static final Pattern LIBRARY =
            Pattern.compile("(?:lib)?ggml-([a-z0-9]+)(?:-[\\w.]+)?(?:\\.\\d+)?\\.(?:so|dylib|dll)(?:\\.\\d+)?");

    private static final Pattern MAJOR_VERSION = Pattern.compile("[^.]+(?:\\.so)?\\.(\\d+)[.\\d]*(?:dylib)?");

    /** Ollama has a folder for each GPU back end. */
    private static final Pattern OLLAMA_FOLDER = Pattern.compile("(vulkan|cuda|rocm)(_\\w+)?");

    /**
     * Returns the installations in the folder that the environment names, or else all that no other account can change. Those with a GPU
     * back end come first.
     */
    public static List<GgmlFiles> find(Map<String, String> environment) {
        return find(environment, _ -> {});
    }

    /** @param passedOver hears, with the remedy, of each installation that others could change wholly or in part */
    public static List<GgmlFiles> find(Map<String, String> environment, Consumer<String> passedOver) {
        String named = environment.getOrDefault(VARIABLE, "");
        return (named.isBlank() ? usualFolders(environment) : paths(named).flatMap(GgmlFiles::around))
                .flatMap(GgmlFiles::in)
                .distinct()
                .map(files -> named.isBlank() ? files.trusted(passedOver) : files)
                .filter(Objects::nonNull)
                .sorted(Comparator.comparing(files -> files.backends().size() < 2))
                .toList();
    }

    /** Without the back ends that another account could change; null if it could change the base library. */
    private @Nullable GgmlFiles trusted(Consumer<String> passedOver) {
        List<String> faults = new ArrayList<>();
        Predicate<Path> isTrusted = file -> {
            String fault = ForeignWriters.of(file);
            if (fault != null && Files.exists(file)) {
                faults.add(file + " is not loaded, because " + fault);
            }
            return fault == null && real(file).equals(file); // A link that was dangling may have been completed since.
        };
        boolean isUsable = isTrusted.test(base);
        Map<String, List<Path>> left = new TreeMap<>(backends);
        left.replaceAll((_, builds) -> builds.stream().filter(isTrusted).toList());
        left.values().removeIf(List::isEmpty);

        if (!faults.isEmpty()) {
            passedOver.accept(faults.getFirst()
                    + ". Install ggml where only you or the system can write, or, if you trust it, set " + VARIABLE
                    + " to " + base.getParent());
        }
        return isUsable ? new GgmlFiles(base, left) : null;
    }

    private static Stream<Path> usualFolders(Map<String, String> environment) {
        // A service has a short PATH, so the usual prefixes are searched as well.
        Stream<Path> usual = paths(
                "/opt/homebrew/lib",
                "/home/linuxbrew/.linuxbrew/lib",
                "/usr/local/lib",
                "/usr/lib/" + System.getProperty("os.arch").replace("amd64", "x86_64") + "-linux-gnu",
                "/usr/lib64",
                "/usr/lib",
                "/usr/local/lib/ollama",
                "/usr/lib/ollama",
                "/Applications/Ollama.app/Contents/Resources");
        Stream<Path> besidePrograms = paths(environment
                        .getOrDefault("PATH", environment.getOrDefault("Path", ""))
                        .split(File.pathSeparator))
                .filter(Path::isAbsolute)
                .flatMap(folder -> Stream.of("llama-server", "llama-server.exe", "ollama", "ollama.exe")
                        .map(folder::resolve))
                .filter(Files::isRegularFile)
                .flatMap(program -> around(real(program)));
        // On Windows, any user can make a folder with one of the Unix names.
        return Stream.concat(
                Stream.concat(usual, GgmlPackage.folders(environment).flatMap(GgmlFiles::paths))
                        .filter(Path::isAbsolute),
                besidePrograms);
    }

    private static Stream<Path> around(Path place) {
        Path folder = Files.isRegularFile(place) ? place.resolveSibling(".") : place;
        return Stream.of(".", "lib", "lib/ollama", "../lib", "../lib/ollama").map(folder::resolve);
    }

    private static Stream<Path> paths(String... names) {
        return Stream.of(names).flatMap(name -> {
            try {
                return Stream.of(Path.of(name.strip().replace("\"", "")));
            } catch (InvalidPathException noPath) {
                return Stream.empty();
            }
        });
    }

    /** A folder may have several major versions side by side. */
    private static Stream<GgmlFiles> in(Path folder) {
        return list(folder)
                .filter(file -> {
                    Matcher name = LIBRARY.matcher(file.getFileName().toString());
                    return name.matches() && name.group(1).equals("base") && Files.isRegularFile(file);
                })
                .map(file -> real(file))
                .distinct()
                .map(GgmlFiles::beside);
    }

    /** Empty if the file's name has none. */
    static String majorVersion(Path file) {
        Matcher number = MAJOR_VERSION.matcher(file.getFileName().toString());
        return number.matches() ? number.group(1) : "";
    }

    private static GgmlFiles beside(Path base) {
        Map<String, List<Path>> backends = new TreeMap<>();
        String major = majorVersion(base);
        // Debian, Arch and Homebrew keep back ends apart from the base library.
        Stream.concat(
                        Stream.of(
                                        ".",
                                        "ggml",
                                        "ggml/backends",
                                        "ggml/backends" + (major.isEmpty() ? "0" : major),
                                        "../libexec",
                                        "../bin")
                                .map(base::resolveSibling),
                        list(base.resolveSibling("."))
                                .filter(each -> OLLAMA_FOLDER
                                        .matcher(each.getFileName().toString())
                                        .matches()))
                .flatMap(GgmlFiles::list)
                .forEach(file -> {
                    Matcher name = LIBRARY.matcher(file.getFileName().toString());
                    if (name.matches()
                            && !Set.of("base", "blas", "rpc").contains(name.group(1))
                            && (major.isEmpty() || List.of("", major).contains(majorVersion(real(file))))) {
                        backends.computeIfAbsent(name.group(1), _ -> new ArrayList<>())
                                .add(real(file));
                    }
                });
        backends.replaceAll((_, builds) -> builds.stream().distinct().toList());
        return new GgmlFiles(base, backends);
    }

    private static Stream<Path> list(Path folder) {
        String[] names = folder.toFile().list();
        return names == null
                ? Stream.empty()
                : Stream.of(names).sorted().flatMap(GgmlFiles::paths).map(folder::resolve);
    }

    /** Says how to get a ggml with GPU back ends on this system. */
    public static String remedy() {
        return GgmlPackage.remedy(System.getenv());
    }
}
