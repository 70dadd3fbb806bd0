package shoal.verticles.coordinator.model;

import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.CacheSetting;
import shoal.bridge.model.StageArithmetic;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.NodeId;
import shoal.codec.command.Abilities;
import shoal.codec.command.Result;

/**
 * The {@link Arithmetic} with which each node would compute one model, by its reports. A stage names its own only when it takes a task, and
 * that is too late to choose a spare or to warn the user. Nodes that have gone are remembered, since their spares are compared with them.
 * One event loop.
 */
public final class NodeArithmetics {
    private final KvCacheTypeSelector choice;
    private final Map<NodeId, Result.Capabilities> reports = new HashMap<>();
    private final Map<NodeId, OlderNode> older = new HashMap<>();

    /** The context that an older node's last task has offered, since its report has none. */
    private final Map<NodeId, Integer> olderContexts = new HashMap<>();

    /**
     * What is known of a node of Shoal 0.6 or earlier beside its report.
     *
     * @param cache the type that it has unless it is asked for int8; null if it has not told
     * @param corrects whether it is of 0.6, which computes every model as its publisher does
     */
    public record OlderNode(@Nullable String cache, boolean corrects) {
        /** Its tasks name int8, and no other type. */
        private boolean hasUnnamedCache() {
            return cache != null && !cache.equals(Arithmetic.F16) && !cache.equals(Arithmetic.INT8);
        }
    }

    /** @param setting its {@code compute.cache} @param context its {@code compute.contextLength} */
    private record Expected(Arithmetic arithmetic, String setting, int context) {
        long changedSettings() {
            return Stream.of(!arithmetic.device().isEmpty(), !setting.equals(CacheSetting.DEFAULT), context != 0)
                    .filter(isChanged -> isChanged)
                    .count();
        }
    }

    public NodeArithmetics(KvCacheTypeSelector choice) {
        this.choice = choice;
    }

    public void heard(Result.Capabilities node) {
        reports.put(node.node(), node);
        if (!isOlder(node)) {
            older.remove(node.node());
            olderContexts.remove(node.node());
        }
    }

    public void heard(NodeId node, OlderNode told) {
        // A probe's failure may come after the first report of the upgraded node.
        if (!(reports.get(node) instanceof Result.Capabilities report) || isOlder(report)) {
            older.put(node, told);
        }
    }

    /** An older node has taken a task. */
    public void heard(NodeId node, Result.TaskAccepted task) {
        olderContexts.put(node, task.contextLength());
    }

    public static boolean isOlder(Result.Capabilities node) {
        return setting(node, Abilities.CACHE_SETTING).isEmpty();
    }

    /** As {@link shoal.codec.serving.Surroundings#hasMetUnnamedCache}. */
    public boolean hasMetUnnamedCache() {
        return older.values().stream().anyMatch(OlderNode::hasUnnamedCache);
    }

    /** An older node's answer to a task, with all of its arithmetic. Where that cannot be known, it equals no other node's. */
    public static Result.TaskAccepted complete(
            Result.TaskAccepted task, NodeId node, OlderNode told, int shortRopeContext) {
        Arithmetic named = Arithmetic.parse(task.order());
        if (told.cache() instanceof String cache
                && told.hasUnnamedCache()
                && !named.cache().equals(Arithmetic.INT8)) {
            named = named.withCache(cache);
        }
        // It offers the context of its setting, or what its memory holds. Only the setting changes the RoPE.
        Arithmetic.Rope rope = Arithmetic.Rope.of(task.contextLength(), shortRopeContext);
        boolean mayHaveShortRope = rope == Arithmetic.Rope.SHORT;
        named = mayHaveShortRope ? named : named.withRope(rope);
        // It names its GPU, but not the layers that have found no room there.
        boolean mayBeSplit = !named.device().isEmpty() && !named.dependsOnBatch();
        if (told.cache() == null || mayHaveShortRope || mayBeSplit) {
            named = named.uniqueTo(node, task.stage());
        }
        return new Result.TaskAccepted(
                task.pipeline(),
                task.stage(),
                task.open(),
                task.pages(),
                task.fresh(),
                named.text(),
                task.outrankedBy(),
                task.copies(),
                task.contextLength(),
                task.snapshotPages(),
                task.draftBlock(),
                task.runsAhead());
    }

    /** A node of which too little is known is given the benefit of the doubt. Its task will tell. */
    public boolean computeAlike(ServedModel model, NodeId one, NodeId other) {
        return !(expected(model, one) instanceof Expected first && expected(model, other) instanceof Expected second)
                || first.arithmetic.equals(second.arithmetic);
    }

    /** For each of these nodes that computes other bits than most of them, two sentences: in what it differs, and the remedy. */
    public Map<NodeId, String> differences(ServedModel model, Collection<NodeId> nodes) {
        if (nodes.size() < 2 || model.embedder() != null) {
            return Map.of();
        }
        var texts = new HashMap<NodeId, String>();
        for (NodeId node : nodes) {
            if (untold(node) instanceof String what) {
                texts.put(node, warning("does not tell " + what, "upgrade it"));
            }
        }
        var known = new TreeMap<NodeId, Expected>();
        nodes.forEach(node -> Optional.ofNullable(expected(model, node)).ifPresent(its -> known.put(node, its)));
        if (known.isEmpty()) {
            return texts;
        }
        Map<Arithmetic, Long> counts =
                known.values().stream().collect(Collectors.groupingBy(Expected::arithmetic, Collectors.counting()));
        Expected usual = Collections.max(
                known.values(),
                Comparator.<Expected>comparingLong(each -> counts.getOrDefault(each.arithmetic, 0L))
                        .thenComparing(each -> each.arithmetic.corrected())
                        .thenComparingLong(each -> -each.changedSettings()));
        known.forEach((node, its) -> {
            if (!its.arithmetic.equals(usual.arithmetic)) {
                texts.put(node, difference(its, usual));
            }
        });
        return texts;
    }

    /** What an older node leaves out, so that {@link #complete} makes it equal no other; null if its report shows nothing of the kind. */
    private @Nullable String untold(NodeId id) {
        if (!(older.get(id) instanceof OlderNode told)) {
            return null;
        }
        if (told.cache() == null) {
            return "the type of its KV cache";
        }
        return reports.get(id) instanceof Result.Capabilities node
                        && node.kernels().matches("(opencl|cuda):.*")
                ? "which layers its GPU has"
                : null;
    }

    private static String warning(String what, String remedy) {
        return "it " + what + ", so an answer that it shares or takes over is not exact. For equal bits, " + remedy;
    }

    private record Difference(String what, String remedy) {}

    private static String difference(Expected its, Expected usual) {
        Arithmetic own = its.arithmetic;
        Arithmetic others = usual.arithmetic;
        List<Difference> all = Stream.of(
                        own.device().equals(others.device())
                                ? null
                                : new Difference(
                                        "on " + deviceOf(own) + " instead of " + deviceOf(others),
                                        (others.device().isEmpty() ? "run there" : "run on each machine with a GPU")
                                                + ": shoal config set device cpu"),
                        own.cache().equals(others.cache())
                                ? null
                                : new Difference(
                                        "with a KV cache of " + own.cache() + " instead of " + others.cache(),
                                        "run there: shoal config set compute.cache " + usual.setting),
                        own.rope() == others.rope()
                                ? null
                                : new Difference(
                                        "with the RoPE of a "
                                                + (own.rope() == Arithmetic.Rope.SHORT ? "shorter" : "longer")
                                                + " context",
                                        "give it the context of the others (see shoal config there)"),
                        own.corrected() == others.corrected()
                                ? null
                                : new Difference(
                                        own.corrected() == Arithmetic.Corrected.NO
                                                ? "as Shoal 0.5 did"
                                                : "otherwise than Shoal 0.5",
                                        "upgrade Shoal 0.5"))
                .flatMap(Stream::ofNullable)
                .toList();
        return warning(
                "computes " + all.stream().map(Difference::what).collect(Collectors.joining(", and ")),
                all.stream().map(Difference::remedy).collect(Collectors.joining("; ")));
    }

    private static String deviceOf(Arithmetic arithmetic) {
        return arithmetic.device().isEmpty() ? "the CPU" : arithmetic.device();
    }

    private @Nullable Expected expected(ServedModel model, NodeId id) {
        if (!(reports.get(id) instanceof Result.Capabilities node)) {
            return null;
        }
        boolean offersInt8 = node.architectures().contains(Abilities.INT8_CACHE);
        String setting = setting(node, Abilities.CACHE_SETTING).orElse(null);
        boolean corrects = true;
        if (setting == null && older.get(id) instanceof OlderNode(String cache, boolean isOfSix) && cache != null) {
            boolean isAuto = cache.equals(Arithmetic.F16) && (offersInt8 || !isOfSix);
            setting = isAuto ? CacheSetting.DEFAULT : cache;
            corrects = isOfSix;
        }
        if (setting == null) {
            return null;
        }
        int context = setting(node, Abilities.CONTEXT_SETTING)
                .filter(digits -> digits.matches("\\d{1,9}"))
                .map(Integer::parseInt)
                .orElse(0);
        int ropeContext = context != 0 ? context : olderContexts.getOrDefault(id, Integer.MAX_VALUE);
        Arithmetic arithmetic = kernelsOf(node)
                .withCache(cacheOf(model, setting, offersInt8))
                .withCorrected(Arithmetic.Corrected.of(corrects && model.isCorrected()))
                .withRope(Arithmetic.Rope.of(ropeContext, model.shortRopeContext()));
        return new Expected(arithmetic, setting, context);
    }

    private String cacheOf(ServedModel model, String setting, boolean offersInt8) {
        try {
            return CacheSetting.of(setting)
                    .format(model.layout(), offersInt8 && choice.isInt8())
                    .label();
        } catch (IllegalArgumentException ofLaterVersion) {
            return setting;
        }
    }

    /** The names of a CPU's kernels have no colon, and all of them give the same bits. */
    private static Arithmetic kernelsOf(Result.Capabilities node) {
        return node.kernels().contains(":")
                ? Arithmetic.parse(node.kernels()
                        + node.devices().stream()
                                .filter(device -> device.id().equals(node.kernels()))
                                .map(device -> " (" + device.name() + ")")
                                .findFirst()
                                .orElse(""))
                : StageArithmetic.CPU;
    }

    private static Optional<String> setting(Result.Capabilities node, String prefix) {
        return node.architectures().stream()
                .filter(ability -> ability.startsWith(prefix))
                .map(ability -> ability.substring(prefix.length()))
                .findFirst();
    }
}
