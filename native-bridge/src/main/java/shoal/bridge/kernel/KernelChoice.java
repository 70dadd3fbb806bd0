package shoal.bridge.kernel;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.ServiceLoader;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The chosen kernel provider.
 *
 * @param why one clause for the log
 * @param faster for each faster provider that cannot run here, the reason and the remedy
 */
public record KernelChoice(KernelProvider provider, String why, List<String> faster) {
    private static final System.Logger LOG = System.getLogger(KernelChoice.class.getName());

    public KernelChoice {
        faster = List.copyOf(faster);
    }

    /**
     * Chooses the provider that the settings name, or else the fastest CPU provider.
     *
     * @throws IllegalArgumentException if the named one cannot run
     */
    public static KernelChoice of(KernelSettings settings) {
        List<KernelProvider> providers = new ArrayList<>();
        ServiceLoader.load(KernelProvider.class, KernelProvider.class.getClassLoader())
                .forEach(providers::add);
        providers.sort(Comparator.comparingInt(KernelProvider::speed)); // They come in the order of the class path.
        return of(settings, providers);
    }

    /**
     * Open kernels, which their user closes.
     *
     * @param provider the provider's name; with several devices, the first one's
     * @param why one clause for the log
     * @param verdict on the first device, if that had a trial
     */
    public record Opened(Kernels kernels, String provider, String why, DeviceVerdict verdict) {
        public Opened(Kernels kernels, String provider, String why) {
            this(kernels, provider, why, DeviceVerdict.UNTIMED);
        }
    }

    /**
     * Opens what the settings name. If they name nothing, it opens all GPUs that pass their trial and beat the CPU, the fastest first, or else the
     * CPU's fastest kernels. These also take the layers that do not fit a device, and stand in for one that fails its trial.
     *
     * @throws IllegalArgumentException if other named kernels can't be used
     */
    public static Opened open(KernelSettings settings) {
        return open(
                settings,
                deviceProviders().stream()
                        .filter(TriedProvider.class::isInstance)
                        .map(TriedProvider.class::cast)
                        .findFirst()
                        .orElse(null));
    }

    static Opened open(KernelSettings settings, @Nullable TriedProvider gpus) {
        if (gpus == null
                || (settings.provider() != null && !settings.each().stream().allMatch(one -> one.names(gpus)))) {
            return openNamed(settings);
        }
        boolean named = settings.provider() != null;
        Map<String, DeviceVerdict> verdicts = new LinkedHashMap<>();
        (named
                        ? settings.each().stream().map(KernelSettings::provider)
                        : gpus.devices().stream().map(DeviceInfo::id))
                .forEach(id -> verdicts.put(id, gpus.verdict(id, settings.threads())));
        List<String> faults = new ArrayList<>(named ? List.of() : gpus.faults());
        List<String> notes = new ArrayList<>();
        verdicts.forEach((id, verdict) ->
                (verdict.fault().isEmpty() ? notes : faults).add(id + " is not used: " + verdict.describe()));
        faults.forEach(fault -> LOG.log(System.Logger.Level.WARNING, fault));
        List<Map.Entry<String, DeviceVerdict>> chosen = named
                ? verdicts.entrySet().stream()
                        .filter(each -> each.getValue().fault().isEmpty())
                        .toList()
                : paying(verdicts, gpus.devices());
        for (; !chosen.isEmpty(); chosen = chosen.subList(0, named ? 0 : chosen.size() - 1)) {
            String ids = chosen.stream().map(Map.Entry::getKey).collect(Collectors.joining(","));
            DeviceVerdict verdict = chosen.getFirst().getValue();
            try {
                return new Opened(
                        split(new KernelSettings(ids, settings.threads(), settings.deviceLayers()), gpus::open),
                        ids,
                        verdict.describe(),
                        verdict);
            } catch (RuntimeException failure) {
                notes.clear();
                LOG.log(
                        System.Logger.Level.WARNING,
                        ids + " is not used: " + failure.getMessage() + ". To try it again, run: shoal doctor");
            }
        }
        Opened cpu = openNamed(new KernelSettings(KernelSettings.CPU, settings.threads()));
        notes.addFirst(cpu.why());
        return new Opened(cpu.kernels(), cpu.provider(), String.join("; ", notes));
    }

    /** One GPU may show up under two back ends. So beside the back end of the fastest, only what is surely another card is used. */
    private static List<Map.Entry<String, DeviceVerdict>> paying(
            Map<String, DeviceVerdict> verdicts, List<DeviceInfo> devices) {
        List<Map.Entry<String, DeviceVerdict>> all = verdicts.entrySet().stream()
                .filter(each -> each.getValue().beatsTheCpu())
                .sorted(Comparator.comparingDouble(each -> -each.getValue().gain()))
                .toList();
        return all.stream()
                .filter(each ->
                        backendOf(each.getKey()).equals(backendOf(all.getFirst().getKey()))
                                || isBesideCuda(each.getKey(), all.getFirst().getKey(), devices))
                .toList();
    }

    /** Whether the fastest is of CUDA, and Vulkan has a card of another maker. NVIDIA's driver gives a card the same name in both. */
    private static boolean isBesideCuda(String id, String fastest, List<DeviceInfo> devices) {
        List<String> ofCuda = devices.stream()
                .filter(device -> backendOf(device.id()).equals("ggml:CUDA"))
                .map(DeviceInfo::name)
                .toList();
        return backendOf(fastest).equals("ggml:CUDA")
                && backendOf(id).equals("vulkan:")
                && devices.stream()
                        .filter(device -> device.id().equals(id))
                        .noneMatch(device -> device.name().contains("NVIDIA")
                                || ofCuda.stream().anyMatch(device.name()::contains));
    }

    private static String backendOf(String device) {
        return device.replaceFirst("\\d+$", "");
    }

    private static Opened openNamed(KernelSettings settings) {
        List<KernelSettings> each = settings.each();
        List<KernelChoice> choices = each.stream().map(KernelChoice::of).toList();
        KernelChoice first = choices.getFirst();
        if (each.size() == 1 && !first.provider().runsOnDevices()) {
            String named = each.getFirst().provider();
            if (named != null && named.indexOf(':') >= 0) {
                throw new IllegalArgumentException(each.getFirst().providerName()
                        + " has no devices to be numbered; leave out the colon and what follows it, given is " + named);
            }
            return new Opened(first.provider().open(settings), first.provider().name(), first.why());
        }
        for (int i = 0; i < each.size(); i++) {
            if (!choices.get(i).provider().runsOnDevices()) {
                throw new IllegalArgumentException(each.get(i).provider() + " is no device; name devices alone");
            }
        }
        return new Opened(
                split(settings, one -> choices.get(each.indexOf(one)).provider().open(one)),
                first.provider().name(),
                first.why());
    }

    private static Kernels split(KernelSettings settings, Function<KernelSettings, Kernels> device) {
        List<KernelSettings> each = settings.each();
        List<SplitKernels.Share> shares = new ArrayList<>();
        try {
            int left = settings.deviceLayers();
            for (int i = 0; i < each.size(); i++) {

                int layers = left == SplitKernels.AS_MANY_AS_FIT ? left : Math.ceilDiv(left, each.size() - i);
                left = left == SplitKernels.AS_MANY_AS_FIT ? left : left - layers;
                shares.add(new SplitKernels.Share(device.apply(each.get(i)), layers));
            }
            var processor = new KernelSettings(KernelSettings.CPU, settings.threads());
            shares.add(new SplitKernels.Share(of(processor).provider().open(processor), SplitKernels.AS_MANY_AS_FIT));
            return new SplitKernels(shares);
        } catch (RuntimeException failure) {
            shares.forEach(share -> share.kernels().close());
            throw failure;
        }
    }

    static KernelChoice of(KernelSettings settings, List<KernelProvider> providers) {
        List<KernelProvider> fastestFirst = providers.stream()
                .sorted(Comparator.comparingInt(KernelProvider::speed).reversed())
                .toList();
        String wanted = settings.providerName();
        boolean any = wanted == null || wanted.equals(KernelSettings.CPU);
        List<String> faster = new ArrayList<>();
        for (KernelProvider provider : fastestFirst) {
            if (any ? provider.runsOnDevices() : !settings.names(provider)) {
                continue;
            }
            switch (provider.readiness()) {
                case KernelProvider.Readiness.Ready() -> {
                    return new KernelChoice(provider, any ? "the fastest that runs here" : "asked for by name", faster);
                }
                case KernelProvider.Readiness.Missing(String reason, String remedy) ->
                    faster.add(provider.name() + " kernels can't run: " + reason + ". " + remedy);
            }
        }
        throw new IllegalArgumentException(
                faster.isEmpty()
                        ? "there are no '" + wanted + "' kernels; there are "
                                + providers.stream().map(KernelProvider::name).collect(Collectors.joining(", "))
                        : String.join("; ", faster));
    }

    /** A device's {@link Kernels#copiedBytesPerSecond}, measured now; 0 if that fails. */
    public static double measured(KernelProvider provider, DeviceInfo device) {
        try (Kernels kernels = provider.open(new KernelSettings(device.id(), 1))) {
            return kernels.copiedBytesPerSecond();
        } catch (RuntimeException unusable) {
            return 0;
        }
    }

    /** The kernels that compute on devices, the fastest first, whether they can run or not. */
    public static List<KernelProvider> deviceProviders() {
        return ServiceLoader.load(KernelProvider.class, KernelProvider.class.getClassLoader()).stream()
                .map(ServiceLoader.Provider::get)
                .filter(KernelProvider::runsOnDevices)
                .sorted(Comparator.comparingInt(KernelProvider::speed).reversed())
                .toList();
    }

    /** One line for the operator. */
    public String describe() {
        return "kernels: " + provider.name() + " (" + why + ")"
                + (faster.isEmpty() ? "" : "; " + String.join("; ", faster));
    }
}
