package shoal.verticles.cli.model;

import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.bridge.kernel.KernelSettings;

/** What computes a model in this process. */
final class DeviceOptions {
    @Option(names = "--kernels", paramLabel = "NAME", description = "auto, native, vector, scalar, opencl or cuda.")
    private @Nullable String kernels;

    @Option(
            names = "--device",
            paramLabel = "NAME",
            description = "auto, cpu, or one that doctor lists, such as vulkan:0; several with commas between them.")
    private @Nullable String device;

    @Option(
            names = "--device-layers",
            paramLabel = "N",
            description = "How many layers the device takes, the CPU the rest; auto for as many as fit.")
    private String layers = "auto";

    /** The kernels by name, or null for the fastest. */
    @Nullable String provider() {
        return KernelSettings.providerFor(kernels, device);
    }

    int layers() {
        return KernelSettings.deviceLayers(layers);
    }
}
