package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.stream.Collectors;

/** The builds of ggml that .ci/install.sh installs. A test is skipped where its build is missing. */
public enum GgmlBuilds {
    OLDEST("ollama-0.24.0", "cpu"),
    NEWEST("ggml-backports", "cpu"),
    /** The CPU back end under another name, which makes it a device beside the host. */
    TWIN("ggml-backports", "twin"),
    /** It needs a process with the environment of {@link #lavapipe}. */
    VULKAN("ggml-backports", "vulkan");

    private static final Path CACHE = Path.of(
            System.getenv().getOrDefault("XDG_CACHE_HOME", System.getProperty("user.home") + "/.cache"), "shoal-ci");

    private final String folder;
    private final String backend;

    GgmlBuilds(String folder, String backend) {
        this.folder = folder;
        this.backend = backend;
    }

    public static Map<String, String> lavapipe() throws IOException {
        var variables = new Properties();
        variables.load(new StringReader(
                Files.readString(Path.of(System.getProperty("shoal.repository"), ".ci/lavapipe.properties"))));
        Map<String, String> environment = variables.stringPropertyNames().stream()
                .collect(Collectors.toMap(
                        name -> name, name -> variables.getProperty(name).replace("CACHE", CACHE.toString())));
        assumeTrue(
                Files.exists(Path.of(environment.get("VK_DRIVER_FILES"))),
                "lavapipe is missing; .ci/install.sh lavapipe installs it");
        return environment;
    }

    public GgmlKernels open(long limitBytes) {
        return open(limitBytes, false);
    }

    public GgmlKernels open(long limitBytes, boolean importsFiles) {
        List<GgmlFiles> found =
                GgmlFiles.find(Map.of(GgmlFiles.VARIABLE, CACHE.resolve(folder).toString()));
        assumeTrue(!found.isEmpty(), folder + " is missing; .ci/install.sh ggml ollama installs it");
        GgmlFiles files = found.getFirst();
        // Builds for other processors round in other ways, and may then choose another expert.
        files.backends()
                .computeIfPresent(
                        GgmlFiles.CPU,
                        (_, builds) -> builds.stream()
                                .filter(file -> file.toString().contains("haswell"))
                                .toList());
        files.backends().put(TWIN.backend, files.backends().get(GgmlFiles.CPU));
        return new GgmlKernels(Ggml.load(files), backend, 0, 1, limitBytes, importsFiles);
    }
}
