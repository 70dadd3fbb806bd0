package shoal.engine.gpu;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.DeviceInfo;
import shoal.bridge.kernel.DeviceVerdict;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.TriedProvider;
import shoal.bridge.kernel.device.KernelCache;
import shoal.bridge.kernel.ggml.Ggml;
import shoal.bridge.kernel.ggml.GgmlFiles;
import shoal.bridge.kernel.ggml.GgmlKernels;
import shoal.bridge.kernel.ggml.GgmlPackage;
import shoal.bridge.kernel.ggml.GgmlVersion;
import shoal.bridge.kernel.ggml.OutdatedGgml;
import shoal.bridge.library.NativeAccess;

/** Offers the devices of an installed ggml: {@code metal:0}, {@code vulkan:0}, and {@code ggml:NAME} for any other. */
public final class GgmlProvider implements TriedProvider {
    /** It is logged every minute of a trial. */
    public static final String STILL_TRYING = "still trying the device, whose driver may be compiling kernels";

    /**
     * Experts are about half of a layer's work. So below this share of the speed of Shoal's own kernels, ggml's CPU back end takes longer
     * for them than those kernels take for the whole layer. A build without vector instructions has less than a tenth.
     */
    private static final double LEAST_CPU_SPEED = 0.5;

    /** An older installation has to be faster than a newer one by more than the trial's noise. */
    private static final double LEAST_LEAD = 1.1;

    private static final Found PROCESSOR =
            new Found(GgmlFiles.CPU, 0, new DeviceInfo("ggml:CPU", "", "", 0, 0, true), false);

    private record Found(String backend, int index, DeviceInfo info, boolean mayImport) {}

    /** An installation with a device that has passed its trial. @param gain of its fastest, over the CPU */
    record Candidate(GgmlVersion version, boolean hasCuda, double gain) {
        /** Whether this older one is to be used instead. */
        boolean beats(Candidate newer) {
            return gain >= LEAST_LEAD * newer.gain
                    && (version.lack().isEmpty() || newer.version.lack().isPresent());
        }
    }

    private record Survey(@Nullable GgmlFiles files, List<Found> devices, List<String> faults) {
        GgmlVersion version() {
            return GgmlVersion.ofName(devices.getFirst().info().driver());
        }

        boolean hasCuda() {
            return devices.stream().anyMatch(device -> device.backend().equals(GgmlFiles.CUDA));
        }
    }

    private final Map<String, String> environment;
    private final KernelCache cache;
    private final boolean afresh;
    private final List<String> passedOver = new ArrayList<>();

    /** Even a provider that starts afresh holds each trial once. */
    private final Map<List<Object>, TrialProcess.Answer> answers = new ConcurrentHashMap<>();

    private @Nullable Survey survey;

    public GgmlProvider() {
        this(System.getenv(), KernelCache.ofUser(), false);
    }

    GgmlProvider(Map<String, String> environment, KernelCache cache, boolean afresh) {
        this.environment = environment;
        this.cache = cache;
        this.afresh = afresh;
    }

    /** Forgets all crashes, and returns a provider that repeats each trial, and replaces what was remembered. */
    public GgmlProvider afresh() {
        CrashRecord.forgetAll(cache);
        return new GgmlProvider(environment, cache, true);
    }

    @Override
    public String name() {
        return "ggml";
    }

    @Override
    public boolean answersTo(String name) {
        return List.of("ggml", "vulkan", "metal").contains(name);
    }

    @Override
    public int speed() {
        return 1_000;
    }

    @Override
    public boolean runsOnDevices() {
        return true;
    }

    @Override
    public Readiness readiness() {
        if (!NativeAccess.isAllowed()) {
            return new Readiness.Missing(
                    "this JVM may not call native code", "Add --enable-native-access=ALL-UNNAMED.");
        }
        if (!TrialProcess.canStart()) {
            return new Readiness.Missing(
                    "a device's trial needs Shoal on this JVM's own class path",
                    "Unpack nested jars, and start with java -cp.");
        }
        if (survey().files() != null) {
            return new Readiness.Ready();
        }
        if (!passedOver.isEmpty()) {
            return new Readiness.Missing("other accounts can change the installed ggml", String.join("; ", passedOver));
        }
        String named = environment.getOrDefault(GgmlFiles.VARIABLE, "");
        return named.isBlank()
                ? new Readiness.Missing("ggml is not installed", GgmlFiles.remedy())
                : new Readiness.Missing(
                        named + " has no ggml",
                        "Set " + GgmlFiles.VARIABLE + " to the folder of " + System.mapLibraryName("ggml-base")
                                + ", or unset it.");
    }

    /** Lists no CPU, so that a ggml without GPU back ends costs no time at a start. */
    @Override
    public List<DeviceInfo> devices() {
        return survey().devices().stream().map(Found::info).toList();
    }

    @Override
    public List<String> faults() {
        return Stream.concat(survey().faults().stream(), passedOver.stream()).toList();
    }

    private synchronized Survey survey() {
        if (survey == null) {
            List<Survey> all = new ArrayList<>();
            for (GgmlFiles files : NativeAccess.isAllowed() && TrialProcess.canStart()
                    ? GgmlFiles.find(environment, passedOver::add)
                    : List.<GgmlFiles>of()) {
                var next = new Survey(files, new ArrayList<>(), new ArrayList<>());
                files.backends().keySet().stream()
                        .filter(backend -> !backend.equals(GgmlFiles.CPU))
                        .forEach(backend -> list(backend, next));
                all.add(next);
            }
            survey = choose(all);
        }
        return survey;
    }

    private Survey choose(List<Survey> all) {
        List<Survey> newestFirst = all.stream()
                .filter(each -> !each.devices().isEmpty())
                .sorted(Comparator.comparing(Survey::version).reversed())
                .toList();
        return newestFirst.stream()
                .filter(each -> newestFirst.size() == 1 || Ggml.isLoaded(Objects.requireNonNull(each.files())))
                .findFirst()
                .or(() -> byTrials(newestFirst))
                .or(() -> Stream.concat(newestFirst.stream(), all.stream()).findFirst())
                .orElse(new Survey(null, List.of(), List.of()));
    }

    /**
     * The newest installation with a device that passes its trial; others may be too old, or have only another vendor's back ends. Where
     * CUDA and Vulkan come from different installations, the newest of each compete.
     */
    private Optional<Survey> byTrials(List<Survey> newestFirst) {
        int threads = KernelSettings.defaults().threads();
        Map<Candidate, Survey> passed = new LinkedHashMap<>();
        for (Survey each : newestFirst) {
            if (passed.keySet().stream().noneMatch(newer -> newer.hasCuda() == each.hasCuda())) {
                each.devices().stream()
                        .map(device -> verdict(each, device, threads))
                        .filter(verdict -> verdict.fault().isEmpty())
                        .mapToDouble(DeviceVerdict::gain)
                        .max()
                        .ifPresent(gain -> passed.put(new Candidate(each.version(), each.hasCuda(), gain), each));
            }
        }
        return passed.keySet().stream()
                .reduce((newer, older) -> older.beats(newer) ? older : newer)
                .map(passed::get);
    }

    private static String remedy() {
        return ". "
                + BundledRuntime.fault(Path.of(System.getProperty("java.home"))).orElse("Update its driver and ggml")
                + ", then run: shoal doctor";
    }

    private void list(String backend, Survey into) {
        TrialProcess.Answer answer = trials(into).ask(List.of(TrialMain.LIST, backend), afresh);
        if (!answer.fault().isEmpty()) {
            into.faults().add("ggml's " + backend + " back end is not used: " + answer.fault() + remedy());
        }
        for (List<String> row : answer.rows()) {
            long bytes = Long.parseLong(row.get(4));
            into.devices()
                    .add(new Found(
                            backend,
                            Integer.parseInt(row.get(0)),
                            new DeviceInfo(row.get(1), row.get(2), row.get(3), bytes, bytes, false),
                            Boolean.parseBoolean(row.get(5))));
        }
    }

    private TrialProcess trials(Survey of) {
        return new TrialProcess(Objects.requireNonNull(of.files()), environment, cache);
    }

    private TrialProcess.Answer ask(Survey of, String task, Found device, int threads) {
        List<String> question = List.of(
                task,
                device.backend(),
                String.valueOf(device.index()),
                String.valueOf(threads),
                device.info().name());
        return afresh
                ? answers.computeIfAbsent(List.of(of, question), _ -> trials(of).ask(question, true))
                : trials(of).ask(question, false);
    }

    private CrashRecord crashes(Survey of, Found device) {
        return new CrashRecord(
                cache, KernelCache.key(trials(of).drivers(), device.info().id()));
    }

    /** @throws IllegalArgumentException if there is no such device */
    private Found find(String id) {
        if (readiness() instanceof Readiness.Missing(String reason, String remedy)) {
            throw new IllegalArgumentException(reason + ". " + remedy);
        }
        String wanted = id.toLowerCase(Locale.ROOT)
                .replaceFirst("^ggml:vulkan", "vulkan:")
                .replaceFirst("^ggml:mtl", "metal:");
        return Stream.concat(survey().devices().stream(), Stream.of(PROCESSOR))
                .filter(each -> wanted.equalsIgnoreCase(each.info().id())
                        || wanted.equals(each.backend())
                        || wanted.equals(name()))
                .findFirst()
                .orElseThrow(
                        () -> new IllegalArgumentException(faults().isEmpty() ? found() : String.join("; ", faults())));
    }

    /** Says which GPUs an installed ggml finds, or what to do if there is none. */
    public String found() {
        GgmlFiles files = Objects.requireNonNull(survey().files());
        String which = "the ggml in " + files.base().getParent();
        if (files.backends().size() < 2) {
            return which + " has no GPU back end. " + GgmlFiles.remedy();
        }
        return which + " finds "
                + (devices().isEmpty()
                        ? "no GPU. If there is one, install its driver, then run: shoal doctor"
                        : devices().stream().map(DeviceInfo::id).collect(Collectors.joining(", ")));
    }

    @Override
    public DeviceVerdict verdict(String id, int threads) {
        Found device;
        try {
            device = find(id);
        } catch (IllegalArgumentException missing) {
            return DeviceVerdict.faulty(String.valueOf(missing.getMessage()));
        }
        return verdict(survey(), device, threads);
    }

    private DeviceVerdict verdict(Survey of, Found device, int threads) {
        if (crashes(of, device).find() instanceof String report) {
            return DeviceVerdict.faulty("it has crashed Shoal before, as " + report + " shows" + remedy());
        }
        TrialProcess.Answer answer = ask(of, TrialMain.TRY, device, threads);
        List<String> row = answer.fault().isEmpty() ? answer.rows().getFirst() : List.of(answer.fault());
        return row.size() == 1
                ? DeviceVerdict.faulty(row.getFirst() + remedy())
                : new DeviceVerdict(
                        "", Double.parseDouble(row.get(0)), Double.parseDouble(row.get(1)), Long.parseLong(row.get(2)));
    }

    public Optional<OutdatedGgml> outdated() {
        if (survey().devices().isEmpty()) {
            return Optional.empty();
        }
        Path folder = Objects.requireNonNull(
                Objects.requireNonNull(survey().files()).base().getParent());
        return survey().version()
                .lack()
                .map(lack -> new OutdatedGgml(lack, GgmlPackage.findNewer(folder, environment)));
    }

    /** How to get CUDA for a card of NVIDIA, if ggml is installed and no installation has that back end. It blocks. */
    public Optional<GgmlPackage> missingCuda() {
        return Optional.ofNullable(survey().files())
                .filter(_ -> environment.getOrDefault(GgmlFiles.VARIABLE, "").isBlank()
                        && GgmlFiles.find(environment).stream()
                                .noneMatch(files -> files.backends().containsKey(GgmlFiles.CUDA)))
                .flatMap(files -> GgmlPackage.findCuda(files, environment));
    }

    /** A sentence if ggml's CPU back end is too slow for the experts that a GPU has no room for. */
    public Optional<String> slowCpuBackEnd(int threads) {
        return ask(survey(), TrialMain.TIME, PROCESSOR, threads).rows().stream()
                .map(row -> Double.parseDouble(row.getFirst()))
                .filter(speed -> speed < LEAST_CPU_SPEED)
                .findFirst()
                .map(speed -> String.format(
                        Locale.ROOT,
                        "Its CPU back end has %.2f of the speed of Shoal's own kernels, so these take whole layers of a mixture that does not fit the GPU.",
                        speed));
    }

    /** Whether an integrated GPU has shown that it can compute with a mapped file. A driver may crash at it, so that has a trial of its own. */
    public boolean importsFiles(String id) {
        Found device = find(id);
        return device.mayImport()
                && ask(survey(), TrialMain.IMPORT, device, 1).rows().contains(List.of("true"));
    }

    /** Runs a tiny model of each family and type, and says how far each is from the CPU's result. */
    public Map<String, String> check(String id) {
        Found device = find(id);
        TrialProcess.Answer answer = ask(survey(), TrialMain.CHECK, device, 1);
        Map<String, String> results = new LinkedHashMap<>();
        answer.rows().forEach(row -> results.put(row.getFirst(), row.getLast()));
        if (!answer.fault().isEmpty()) {
            results.put("the next", answer.fault());
        }
        return results;
    }

    @Override
    public Kernels open(KernelSettings settings) {
        Found device = find(Objects.requireNonNullElse(settings.provider(), name()));
        boolean avoidsCpu =
                !device.equals(PROCESSOR) && slowCpuBackEnd(settings.threads()).isPresent();
        crashes(survey(), device).watch();
        var kernels = new GgmlKernels(
                Ggml.load(Objects.requireNonNull(survey().files())),
                device.backend(),
                device.index(),
                settings.threads(),
                Long.MAX_VALUE,
                importsFiles(device.info().id()));
        if (!kernels.name().contains(device.info().name())) {
            kernels.close();
            throw new IllegalArgumentException(
                    "it was " + device.info().name() + " in its trial, and is now " + kernels.name());
        }
        if (avoidsCpu) {
            kernels.avoidCpuBackEnd();
        }
        return kernels;
    }
}
