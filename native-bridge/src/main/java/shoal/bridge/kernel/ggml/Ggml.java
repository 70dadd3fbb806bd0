package shoal.bridge.kernel.ggml;

import java.lang.foreign.Arena;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.ProcessEnd;
import shoal.codec.gguf.GgmlType;

/** A loaded ggml. It stays loaded, because drivers start threads that outlive their back end. This class is thread-safe. */
public final class Ggml {
    public static final String OLDEST = "0.9.4";
    public static final String NEWEST_TESTED = "1.3.0";

    /** The oldest version in which it was tried. */
    static final String WITH_VULKAN_IMPORT = "0.12.0";

    /** The oldest version whose recurrences were seen to leave a state for each token. */
    static final String WITH_STATE_SNAPSHOTS = "0.29.0";

    private static final String METAL = "metal";
    private static final Pattern VERSION = Pattern.compile("(\\d{1,4})\\.(\\d{1,4})\\.(\\d{1,4})");
    private static final Map<Path, Ggml> LOADED = new ConcurrentHashMap<>();

    private final GgmlFiles files;
    private final SymbolLookup base;
    private final Map<Fn, NativeFunction> functions = new EnumMap<>(Fn.class);
    private final Map<String, List<GgmlDevice>> devices = new HashMap<>();
    private final String version;

    /** Hears each call before it is made. Without a GPU, counting them is the only way to judge what one would have to do. */
    volatile @Nullable BiConsumer<Fn, Object[]> observer;

    /** @throws IllegalArgumentException if it does not load, is too old, or lacks a function */
    public static Ggml load(GgmlFiles files) {
        return LOADED.computeIfAbsent(files.base(), _ -> new Ggml(files));
    }

    private Ggml(GgmlFiles files) {
        this.files = files;
        base = open(files.base())
                .orElseThrow(() -> new IllegalArgumentException(
                        files.base() + " does not load: it is damaged, or for another system"));
        for (Fn function : Fn.values()) {
            base.find(function.symbol())
                    .ifPresent(symbol ->
                            functions.put(function, new NativeFunction(symbol.address(), function.signature)));
        }
        // Ollama's build has no version. The functions then show whether it is new enough.
        Matcher number = VERSION.matcher(has(Fn.VERSION) ? text(Fn.VERSION) : "");
        version = number.lookingAt() ? number.group() : "";
        String range = ", and Shoal needs ggml " + OLDEST + " or later";
        if (!version.isEmpty() && compareTo(OLDEST) < 0) {
            throw new IllegalArgumentException(files.base() + " is " + name() + range);
        }
        for (Fn function : Fn.values()) {
            if (!has(function) && !function.isOptional()) {
                throw new IllegalArgumentException(files.base() + " lacks " + function.symbol()
                        + (compareTo(NEWEST_TESTED) > 0
                                ? ", and is newer than this Shoal knows. Run: shoal upgrade"
                                : range));
            }
        }
        Callbacks.install(this, base);
        if (files.backends().containsKey(METAL) && !ProcessEnd.isClaimed()) {
            // Residency sets keep a model's memory wired between steps. With them, Metal's destructor aborts a process
            // that still has a model, and only Shoal's own program can skip that.
            Arena arena = Arena.global();
            new NativeFunction(
                            Linker.nativeLinker()
                                    .defaultLookup()
                                    .findOrThrow("setenv")
                                    .address(),
                            "i:ppi")
                    .call(
                            arena.allocateFrom("GGML_METAL_NO_RESIDENCY").address(),
                            arena.allocateFrom("1").address(),
                            0);
        }
        call(Fn.TIME_INIT);
    }

    public String name() {
        return ("ggml " + version).strip();
    }

    /** Compares its version with another. A build without one counts as the oldest. */
    public int compareTo(String other) {
        return new GgmlVersion(version).compareTo(new GgmlVersion(other));
    }

    /** Whether this process has loaded an installation. The back ends of a second one would bind to its base library. */
    public static boolean isLoaded(GgmlFiles files) {
        return LOADED.containsKey(files.base());
    }

    /** Loads the best build of a back end that finds devices. Ollama ships no libggml, whose registry would do that. */
    public synchronized List<GgmlDevice> devices(String backend) {
        return devices.computeIfAbsent(
                backend,
                _ -> files.backends().getOrDefault(backend, List.of()).stream()
                        .flatMap(file -> open(file).stream())
                        .filter(build -> score(build) > 0)
                        .sorted(Comparator.comparingLong(Ggml::score).reversed())
                        .map(build -> devicesOf(backend, build))
                        .filter(found -> !found.isEmpty())
                        .findFirst()
                        .orElse(List.of()));
    }

    private static long score(SymbolLookup build) {
        return build.find("ggml_backend_score")
                .map(symbol -> new NativeFunction(symbol.address(), "i:").call())
                .orElse(1L);
    }

    private List<GgmlDevice> devicesOf(String backend, SymbolLookup build) {
        long registry = build.find("ggml_backend_init")
                .or(() -> build.find(
                        "ggml_backend_" + backend.replace("vulkan", "vk").replace("hip", "cuda") + "_reg"))
                .map(symbol -> new NativeFunction(symbol.address(), "p:").call())
                .orElse(0L);
        List<GgmlDevice> found = IntStream.range(0, registry == 0 ? 0 : (int) call(Fn.BACKEND_REG_DEV_COUNT, registry))
                .mapToObj(index -> new GgmlDevice(this, backend, index, call(Fn.BACKEND_REG_DEV_GET, registry, index)))
                .toList();
        if (backend.equals(METAL) && ProcessEnd.isClaimed()) {
            ProcessEnd.skipDestructors(); // The devices have registered theirs by now.
        }
        return found;
    }

    private static Optional<SymbolLookup> open(Path file) {
        try (Arena arena = Arena.ofConfined()) {
            if (file.toString().endsWith(".dll")) {
                // Windows looks beside a library for those that it needs only with LOAD_WITH_ALTERED_SEARCH_PATH.
                new NativeFunction(
                                SymbolLookup.libraryLookup("kernel32", arena)
                                        .findOrThrow("LoadLibraryExW")
                                        .address(),
                                "p:ppi")
                        .call(
                                arena.allocateFrom(file.toString(), StandardCharsets.UTF_16LE)
                                        .address(),
                                0,
                                8);
            }
            return Optional.of(SymbolLookup.libraryLookup(file, Arena.global()));
        } catch (IllegalArgumentException driverMissing) {
            return Optional.empty();
        }
    }

    boolean has(Fn function) {
        return functions.containsKey(function);
    }

    /** The function that turns a row of a type into F32, by its address, the target's, and the count of values. */
    Optional<NativeFunction> dequantizer(GgmlType type) {
        String name = switch (type) {
            case F16 -> "ggml_fp16_to_fp32_row";
            case BF16 -> "ggml_bf16_to_fp32_row";
            default -> "dequantize_row_" + type.name().toLowerCase(Locale.ROOT).replace("_k", "_K");
        };
        return base.find(name).map(symbol -> new NativeFunction(symbol.address(), "v:ppl"));
    }

    /** A function that has got a new name. */
    Fn either(Fn newer, Fn older) {
        return has(newer) ? newer : older;
    }

    /** Tensors and native segments stand for their addresses. */
    long call(Fn function, Object... arguments) {
        if (observer instanceof BiConsumer<Fn, Object[]> hearing) {
            hearing.accept(function, arguments);
        }
        Object[] plain = arguments.clone();
        for (int i = 0; i < plain.length; i++) {
            if (plain[i] instanceof Tensor tensor) {
                plain[i] = tensor.address();
            } else if (plain[i] instanceof MemorySegment memory && function != Fn.INIT) {
                plain[i] = memory.address();
            }
        }
        return Objects.requireNonNull(functions.get(function), function::symbol).call(plain);
    }

    String text(Fn function, Object... arguments) {
        return NativeFunction.text(call(function, arguments));
    }
}
