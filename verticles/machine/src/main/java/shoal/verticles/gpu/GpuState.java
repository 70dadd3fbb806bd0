package shoal.verticles.gpu;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.DeviceInfo;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.ggml.GgmlFiles;
import shoal.bridge.kernel.ggml.GpuHardware;
import shoal.bridge.kernel.ggml.OutdatedGgml;
import shoal.engine.gpu.GgmlProvider;
import shoal.verticles.config.Profile;
import shoal.verticles.config.Variable;

/**
 * What a machine does with its GPU. Finding that out blocks.
 *
 * @param name of the device if ggml has found it, and else of the hardware
 * @param outdated null unless its ggml is too old for some models
 */
public record GpuState(Kind kind, String name, @Nullable OutdatedGgml outdated) {
    public enum Kind {
        /** There is none, or the settings ask for none. */
        NONE,
        USED,
        SLOWER,
        /** ggml does not find it, or it has failed its trial. */
        UNUSABLE,
        LACKS_GGML
    }

    private static final GpuState WITHOUT = new GpuState(Kind.NONE, "", null);

    /** The state before any trial, if it is {@link Kind#LACKS_GGML}. */
    public static Optional<GpuState> lackingGgml(Map<String, String> variables, Profile.Compute compute) {
        return wanted(variables, compute)
                .filter(_ -> lacksGgml(variables))
                .map(name -> new GpuState(Kind.LACKS_GGML, name, null));
    }

    /** @param kernels the name of those that were opened for these settings. Their trials are remembered, so none runs here */
    public static GpuState of(Map<String, String> variables, Profile.Compute compute, String kernels) {
        if (kernels.contains(":")) {
            boolean isOfGgml = kernels.matches("(vulkan|metal|ggml):(?!CPU).*");
            return new GpuState(
                    Kind.USED, kernels, isOfGgml ? new GgmlProvider().outdated().orElse(null) : null);
        }
        if (!(wanted(variables, compute).orElse(null) instanceof String hardware)) {
            return WITHOUT;
        }
        if (lacksGgml(variables)) {
            return new GpuState(Kind.LACKS_GGML, hardware, null);
        }
        var ggml = new GgmlProvider();
        return ggml.devices().stream()
                .map(DeviceInfo::id)
                .filter(id -> named(compute).isEmpty()
                        && ggml.verdict(id, compute.threadCount()).fault().isEmpty())
                .map(id -> new GpuState(Kind.SLOWER, id, null))
                .findFirst()
                .orElse(new GpuState(Kind.UNUSABLE, hardware, null));
    }

    private static Optional<String> named(Profile.Compute compute) {
        return Optional.ofNullable(KernelSettings.providerFor(compute.kernels(), compute.device()));
    }

    /** A device that the user has named counts also where no hardware shows. */
    private static Optional<String> wanted(Map<String, String> variables, Profile.Compute compute) {
        Optional<String> named = named(compute);
        return named.isEmpty()
                ? GpuHardware.find(variables)
                : named.filter(device -> device.matches("(?i)(vulkan|metal).*")).map(device -> "device " + device);
    }

    /** Ollama's ggml may have only another vendor's back end. A folder that the user has named is not Shoal's to replace. */
    private static boolean lacksGgml(Map<String, String> variables) {
        return Variable.SHOAL_GGML.in(variables).isBlank()
                && GgmlFiles.find(variables).stream()
                        .flatMap(files -> files.backends().keySet().stream())
                        .noneMatch(List.of("vulkan", "metal")::contains)
                && new GgmlProvider().devices().isEmpty();
    }

    /** For the machine's own user. */
    public String text() {
        return switch (kind) {
            case NONE -> "Shoal sees no GPU on this machine, or its settings ask for other kernels than ggml's.";
            case USED -> "This machine computes on " + name + "." + (outdated == null ? "" : " " + outdated.text());
            case SLOWER ->
                "The GPU works, but is slower than the CPU. To use it anyway: shoal config set device " + name;
            case UNUSABLE -> "This machine's " + name + " is idle, because ggml cannot use it. shoal doctor says why.";
            case LACKS_GGML -> "This machine's " + name + " is idle, because Shoal needs the library ggml for it.";
        };
    }

    /** To follow the machine's name. */
    public Optional<String> warning() {
        return switch (kind) {
            case NONE, SLOWER -> Optional.empty();
            case USED ->
                Optional.ofNullable(outdated).map(_ -> "its ggml is too old for some models. Run there: shoal gpu");
            case UNUSABLE -> Optional.of("its " + name + " is idle. Run there: shoal doctor");
            case LACKS_GGML -> Optional.of("its " + name + " is idle. Run there: shoal gpu");
        };
    }
}
