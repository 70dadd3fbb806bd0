package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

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
    private static final Path LAVAPIPE = CACHE.resolve("lavapipe-26.2.3");

    private final String folder;
    private final String backend;

    GgmlBuilds(String folder, String backend) {
        this.folder = folder;
        this.backend = backend;
    }

    public static Map<String, String> lavapipe() {
        assumeTrue(Files.isDirectory(LAVAPIPE), "lavapipe is missing; .ci/install.sh lavapipe installs it");
        return Map.of(
                "LD_LIBRARY_PATH",
                LAVAPIPE + "/lib",
                "VK_DRIVER_FILES",
                LAVAPIPE + "/share/vulkan/icd.d/lvp_icd.x86_64.json",
                "VK_LAYER_PATH",
                LAVAPIPE + "/share/vulkan/explicit_layer.d",
                "VK_INSTANCE_LAYERS",
                "VK_LAYER_KHRONOS_validation",
                "VK_LAYER_REPORT_FLAGS",
                "info,error",
                "GGML_VK_VISIBLE_DEVICES",
                "0",
                // ggml's own tests on lavapipe turn F16 and cooperative matrices off too. With them, batches come out
                // wrong.
                "GGML_VK_DISABLE_F16",
                "1",
                "GGML_VK_DISABLE_COOPMAT",
                "1",
                "GGML_VK_DISABLE_COOPMAT2",
                "1",
                "GGML_VK_DISABLE_COOPMAT2_DECODE_VECTOR",
                "1");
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
