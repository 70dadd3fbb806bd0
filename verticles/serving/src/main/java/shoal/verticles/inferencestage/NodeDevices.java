package shoal.verticles.inferencestage;

import java.util.ArrayList;
import java.util.List;
import shoal.bridge.kernel.DeviceInfo;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelProvider;
import shoal.bridge.kernel.TriedProvider;
import shoal.codec.command.Result;
import shoal.core.placement.Offloading;

/** Describes a node's devices for placement. */
final class NodeDevices {
    /** Of a GPU's memory, weights leave this share to contexts and buffers. */
    private static final int CONTEXT_SHARE = 8;

    private final KernelChoice.Opened opened;

    NodeDevices(KernelChoice.Opened opened) {
        this.opened = opened;
    }

    /** The memory that GPUs add to the machine's. */
    long dedicatedBytes() {
        return opened.kernels().deviceMemory().addedBytes();
    }

    Offloading offloading() {
        return Offloading.of(List.of(inUse(new DeviceInfo("", "", "", 0, 0, false))));
    }

    long triedSpeed() {
        return opened.verdict().bytesPerSecond();
    }

    /** The speed in the trial, which stands in until a stage is measured. */
    List<Result.Speed> triedSpeeds() {
        long speed = triedSpeed();
        return speed == 0 ? List.of() : List.of(new Result.Speed("trial", speed, speed));
    }

    /** What OpenCL's and CUDA's GPUs copy is measured now, in a few milliseconds each. */
    List<Result.ComputeDevice> all() {
        List<Result.ComputeDevice> all = new ArrayList<>();
        for (KernelProvider provider : KernelChoice.deviceProviders()) {
            for (DeviceInfo device : provider.devices()) {
                boolean tried = provider instanceof TriedProvider;
                all.add(
                        tried && opened.kernels().name().startsWith(device.id() + " ")
                                ? inUse(device)
                                : new Result.ComputeDevice(
                                        device.id(),
                                        device.name(),
                                        device.driver(),
                                        device.memoryBytes(),
                                        tried || device.processor()
                                                ? 0
                                                : Math.round(KernelChoice.measured(provider, device))));
            }
        }
        return all;
    }

    private Result.ComputeDevice inUse(DeviceInfo device) {
        long bytes = opened.kernels().deviceMemory().bytes();
        return new Result.ComputeDevice(
                device.id(),
                device.name(),
                device.driver(),
                device.memoryBytes(),
                0,
                bytes - bytes / CONTEXT_SHARE,
                Math.round(100 * opened.verdict().decode()));
    }
}
