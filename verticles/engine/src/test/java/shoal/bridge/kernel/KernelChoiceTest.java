package shoal.bridge.kernel;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.scalar.ScalarProvider;

/** Which of the tried devices computes. */
class KernelChoiceTest {
    private static final Map<String, DeviceVerdict> VERDICTS = Map.of(
            "gpu:slow",
            new DeviceVerdict("", 0.7, 9, 1),
            "gpu:integrated",
            new DeviceVerdict("", 0.85, 5, 1),
            "gpu:narrow",
            new DeviceVerdict("", 5, 0.5, 1),
            "gpu:quick",
            new DeviceVerdict("", 2, 5, 1),
            "gpu:quickest",
            new DeviceVerdict("", 6, 30, 1),
            "gpu:gone",
            new DeviceVerdict("", 6, 30, 1),
            "gpu:0",
            new DeviceVerdict("", 2, 5, 1),
            "gpu:1",
            new DeviceVerdict("", 7, 30, 1),
            "gpu:2",
            new DeviceVerdict("", 1, 1, 1),
            "gpu:wrong",
            DeviceVerdict.faulty("it is wrong"));

    private record Gpus(String name, int speed, Readiness readiness, List<DeviceInfo> devices, List<String> faults)
            implements TriedProvider {
        @Override
        public DeviceVerdict verdict(String device, int threads) {
            return VERDICTS.containsKey(device)
                    ? VERDICTS.get(device)
                    : devices.stream()
                            .filter(each -> each.id().equals(device))
                            .map(each -> VERDICTS.get("gpu:" + each.driver()))
                            .findFirst()
                            .orElseThrow();
        }

        @Override
        public Kernels open(KernelSettings settings) {
            if ("gpu:gone".equals(settings.provider())) {
                throw new IllegalArgumentException("it is gone");
            }
            return new ScalarProvider().open(settings);
        }
    }

    /** A device is its id, its card, and the verdict that it shares, which travels as its driver. */
    @ParameterizedTest
    @CsvSource({
        "ggml:CUDA0/Tesla T4/quickest;vulkan:0/Tesla T4/quick, ggml:CUDA0",
        "ggml:CUDA0/Tesla T4/quick;vulkan:0/Tesla T4/quickest, vulkan:0",
        "ggml:CUDA0/Tesla T4/wrong;vulkan:0/Tesla T4/quick, vulkan:0",
        "ggml:CUDA0/NVIDIA A100 MIG 1g/quickest;vulkan:0/NVIDIA A100/quick, ggml:CUDA0",
        "ggml:CUDA0/Tesla T4/quickest;vulkan:0/Tesla T4/quick;vulkan:1/AMD Radeon/quick, 'ggml:CUDA0,vulkan:1'",
        "ggml:ROCm0/Radeon Graphics/quickest;vulkan:0/AMD Radeon (RADV)/quick, ggml:ROCm0"
    })
    void eachCardComputesThroughItsFasterBackEndAlone(String devices, String expected) {
        var gpus = new Gpus(
                "gpu",
                1,
                new KernelProvider.Readiness.Ready(),
                Stream.of(devices.split(";"))
                        .map(each -> each.split("/", -1))
                        .map(each -> new DeviceInfo(each[0], each[1], each[2], 1, 1, false))
                        .toList(),
                List.of());
        KernelChoice.Opened opened = KernelChoice.open(new KernelSettings(null, 1), gpus);
        opened.kernels().close();
        assertEquals(expected, opened.provider());
    }

    @ParameterizedTest
    @CsvSource({
        ", quick wrong quickest, gpu:quickest",
        ", 0 1 2 quickest, 'gpu:1,gpu:0'",
        ", slow wrong, cpu",
        ", integrated, gpu:integrated",
        ", narrow, cpu",
        ", gone, cpu",
        "gpu:slow, slow quick, gpu:slow",
        "gpu:wrong, wrong quick, cpu",
        "cpu, quick, cpu"
    })
    void takesThoseOfOneBackEndThatAreRightAndPay(@Nullable String named, String devices, String expected) {
        var gpus = new Gpus(
                "gpu",
                1,
                new KernelProvider.Readiness.Ready(),
                Stream.of(devices.split(" "))
                        .map(id -> new DeviceInfo("gpu:" + id, "", "", 1, 1, false))
                        .toList(),
                List.of());
        KernelChoice.Opened opened = KernelChoice.open(new KernelSettings(named, 1), gpus);
        try (Kernels kernels = opened.kernels()) {
            assertEquals(expected, kernels instanceof SplitKernels ? opened.provider() : "cpu");
        }
    }
}
