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
import shoal.codec.base.Arithmetic;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.StageArithmetic;

/**
 * The {@link Arithmetic} with which each node would compute one model, by its reports. A stage names its own only when it takes a task, and
 * that is too late to choose a spare or to warn the user. Nodes that have gone are remembered, since their spares are compared with them.
 * One event loop.
 */
public final class NodeArithmetics {
    private final KvCacheTypeSelector choice;
    private final Map<NodeId, Result.Capabilities> reports = new HashMap<>();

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

    /** As {@link KvCacheTypeSelector#isInt8}. */
    public boolean isInt8() {
        return choice.isInt8();
    }

    public void heard(Result.Capabilities node) {
        reports.put(node.node(), node);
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
                        .thenComparingLong(each -> -each.changedSettings()));
        known.forEach((node, its) -> {
            if (!its.arithmetic.equals(usual.arithmetic)) {
                texts.put(node, difference(its, usual));
            }
        });
        return texts;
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
                                        "give it the context of the others (see shoal config there)"))
                .flatMap(Stream::ofNullable)
                .toList();
        return "it computes " + all.stream().map(Difference::what).collect(Collectors.joining(", and "))
                + ", so an answer that it shares or takes over is not exact. For equal bits, "
                + all.stream().map(Difference::remedy).collect(Collectors.joining("; "));
    }

    private static String deviceOf(Arithmetic arithmetic) {
        return arithmetic.device().isEmpty() ? "the CPU" : arithmetic.device();
    }

    private @Nullable Expected expected(ServedModel model, NodeId id) {
        if (!(reports.get(id) instanceof Result.Capabilities node)) {
            return null;
        }
        Result.KvCacheOffer cache = node.cache();
        int context = cache.contextLength();
        Arithmetic arithmetic = kernelsOf(node)
                .withCache(CacheSetting.of(cache.setting())
                        .format(model.layout(), cache.keepsInt8() && choice.isInt8())
                        .label())
                .withCorrected(Arithmetic.Corrected.of(model.isCorrected()))
                .withRope(Arithmetic.Rope.of(context != 0 ? context : Integer.MAX_VALUE, model.shortRopeContext()));
        return new Expected(arithmetic, cache.setting(), context);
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
}
