package shoal.engine.gpu;

import java.io.IOException;
import java.util.Objects;
import java.util.function.Function;
import shoal.bridge.kernel.DeviceInfo;
import shoal.bridge.kernel.DeviceVerdict;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.ggml.Ggml;
import shoal.bridge.kernel.ggml.GgmlDevice;
import shoal.bridge.kernel.ggml.GgmlFiles;
import shoal.bridge.kernel.ggml.GgmlKernels;

/** The child process of a {@link TrialProcess}. Its arguments are a task, a back end and, for one device, its index and the threads. */
final class TrialMain {
    /** The variable that names the base library of the installation to try. */
    static final String BASE = "SHOAL_TRIED_GGML";

    static final String LIST = "list";
    static final String TRY = "try";
    static final String TIME = "time";
    static final String IMPORT = "import";
    static final String CHECK = "check";
    static final String ALIVE = "shoal-alive";
    static final String DONE = "shoal-done";

    private TrialMain() {}

    public static void main(String[] arguments) {
        ProcessHandle.current()
                .parent()
                .ifPresent(parent ->
                        parent.onExit().thenRun(() -> Runtime.getRuntime().halt(1)));
        try {
            answer(arguments);
        } catch (IOException | RuntimeException failure) {
            System.out.print(TrialProcess.fault(Objects.requireNonNullElse(failure.getMessage(), failure)));
        }
        System.out.println("\n" + DONE);
    }

    private static void answer(String[] arguments) throws IOException {
        Ggml ggml = Ggml.load(GgmlFiles.find(System.getenv()).stream()
                .filter(files -> files.base().toString().equals(System.getenv(BASE)))
                .findFirst()
                .orElseThrow(() -> new IllegalStateException("ggml is gone")));
        String backend = arguments[1];
        if (arguments[0].equals(LIST)) {
            for (GgmlDevice device : ggml.devices(backend)) {
                DeviceInfo info = device.info();
                tell(
                        device.index(),
                        info.id(),
                        info.name(),
                        info.driver(),
                        info.memoryBytes(),
                        device.mayImportFiles());
            }
            return;
        }
        var settings = new KernelSettings(KernelSettings.CPU, Integer.parseInt(arguments[3]));
        Function<Boolean, GgmlKernels> open = importsFiles -> new GgmlKernels(
                ggml, backend, Integer.parseInt(arguments[2]), settings.threads(), Long.MAX_VALUE, importsFiles);
        Runnable progress = () -> System.out.println("\n" + ALIVE);
        if (arguments[0].equals(IMPORT)) {
            try (GgmlKernels importing = open.apply(true);
                    GgmlKernels copying = open.apply(false)) {
                tell(new DeviceTrial(importing, copying, progress).importsWell());
            }
            return;
        }
        try (GgmlKernels device = open.apply(false);
                Kernels cpu = KernelChoice.open(settings).kernels()) {
            var trial = new DeviceTrial(device, cpu, progress);
            if (arguments[0].equals(CHECK)) {
                trial.checkAll(TrialMain::tell);
                return;
            }
            if (arguments[0].equals(TIME)) {
                tell(trial.decodeSpeed());
                return;
            }
            String fault = trial.fault(ggml.compareTo(Ggml.NEWEST_TESTED) > 0);
            if (fault.isEmpty()) {
                DeviceVerdict times = backend.equals(GgmlFiles.CPU) ? DeviceVerdict.UNTIMED : trial.time();
                tell(times.decode(), times.prefill(), times.bytesPerSecond());
            } else {
                tell(fault);
            }
        }
    }

    private static void tell(Object... cells) {
        System.out.print(TrialProcess.row(cells));
    }
}
