package shoal.codec.serving.world;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import java.util.function.ToDoubleFunction;
import java.util.function.ToIntBiFunction;
import org.jspecify.annotations.Nullable;
import shoal.codec.audit.SignedClaim;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.serving.CheckOutcome;
import shoal.codec.serving.EngineEffect;
import shoal.codec.serving.EngineInput;
import shoal.codec.serving.Pipeline;

/** What a simulated coordinator asks of its stages beside computing: audits, and files of prefixes. An audit finds every lie. */
final class SimStageCalls {
    private final SimHost host;
    private final Cluster cluster;
    private final SimCoordinator coordinator;
    private final Set<Long> audited = new HashSet<>();

    SimStageCalls(SimHost host, SimCoordinator coordinator) {
        this.host = host;
        this.coordinator = coordinator;
        cluster = host.cluster;
    }

    boolean isIdle() {
        return audited.isEmpty();
    }

    void carryOut(EngineEffect effect) {
        switch (effect) {
            case EngineEffect.BeginAudit wish -> {
                audited.add(wish.session());
                askStages(
                        wish.engine(),
                        wish.pipeline(),
                        (_, _) -> 1,
                        _ -> coordinator.feed(new EngineInput.AuditBegun(wish.session())));
            }
            case EngineEffect.EndAudit(long session) ->
                Violation.unless(audited.remove(session), "an audit ends twice");
            case EngineEffect.Check wish ->
                askStages(
                        wish.engine(),
                        wish.pipeline(),
                        (_, _) -> 1,
                        least -> coordinator.feed(new EngineInput.Checked(wish, check(wish, least > 0))));
            case EngineEffect.KeepPrefix(EngineEffect.Prefix prefix, var _) ->
                askStages(prefix.engine(), prefix.pipeline(), (node, stage) -> keep(prefix, node, stage), _ -> {});
            case EngineEffect.RestorePrefix wish -> restore(wish);
            case EngineEffect.CopyPages wish -> copy(wish);
            default -> {} // No file rests on a lie, since audits exclude them.
        }
    }

    /** @param done takes the least reply, which is -1 from a stage that is gone */
    private void askStages(
            long engine, Pipeline pipeline, ToIntBiFunction<SimHost, StageModel> answer, IntConsumer done) {
        List<SimHost> nodes = pipeline.hops().stream()
                .map(hop -> cluster.host(hop.node().id()))
                .toList();
        coordinator.nodes.<Integer>askAll(
                nodes,
                (index, reply) -> reply.accept(
                        nodes.get(index).node().stage(engine, index) instanceof StageModel stage
                                ? answer.applyAsInt(nodes.get(index), stage)
                                : -1),
                replies -> done.accept(replies.stream()
                        .mapToInt(each -> each == null ? -1 : each)
                        .min()
                        .orElseThrow()));
    }

    private CheckOutcome check(EngineEffect.Check wish, boolean allSigned) {
        if (!allSigned) {
            return new CheckOutcome.Unclear("a stage has not signed", List.of());
        }
        List<Integer> answer =
                wish.tokens().subList(wish.promptSize(), wish.tokens().size());
        boolean ends = wish.checkpoint().endToken();
        List<Integer> right = HashModel.undisturbed(
                wish.tokens().subList(0, wish.promptSize()),
                _ -> 0,
                answer.size() + (ends ? 1 : 0),
                Set.of(HashModel.END),
                wish.sampling(),
                cluster.sizes.layers());
        if (right.equals(answer) || !cluster.scenario.isExact()) {
            if (cluster.scenario.audits()) {
                cluster.reach(Scenario.Trait.AUDITS);
            }
            List<@Nullable SignedClaim> none =
                    Collections.nCopies(wish.pipeline().hops().size(), null);
            return new CheckOutcome.Passed(
                    none,
                    none,
                    wish.tokens().size() - (ends ? 0 : 1),
                    ends ? HashModel.END : wish.tokens().getLast());
        }
        SimHost liar = cluster.hosts.stream()
                .filter(node -> node.spec.lies())
                .findFirst()
                .orElseThrow(() -> new Violation("an audit finds wrong tokens, and no node lies"));
        cluster.reach(Scenario.Trait.HELD_AUDITS);
        host.process().after(0, () -> {
            coordinator.nodes.ban(liar);
            coordinator.feed(new EngineInput.Invalidate(liar.id, liar + " has lied"));
        });
        return new CheckOutcome.Spoiled(liar + " has lied", List.of());
    }

    private static List<Integer> beginning(EngineEffect.Prefix prefix) {
        return prefix.prompt().subList(0, Math.min(prefix.prompt().size(), SimAnswer.SHARED_TOKENS));
    }

    private int keep(EngineEffect.Prefix prefix, SimHost node, StageModel stage) {
        List<Integer> tokens = beginning(prefix);
        List<Long> cache = stage.cache(prefix.session(), tokens.size());
        if (cache != null && node.fullDisks == 0) {
            var exact = new ArrayList<Long>();
            tokens.forEach(token -> HashModel.append(new LayerRange(0, 0), exact, token, 0));
            Violation.unless(
                    !prefix.order().equals(Scenario.Host.USUAL_ORDER) || cache.equals(exact) || cluster.hasLiar(),
                    "an inexact prefix is kept as exact");
            node.prefixes.put(Map.entry(prefix.order(), tokens), cache);
        }
        return 0;
    }

    private void restore(EngineEffect.RestorePrefix wish) {
        EngineEffect.Prefix prefix = wish.prefix();
        var file = Map.entry(prefix.order(), beginning(prefix));
        IntConsumer done =
                positions -> coordinator.feed(new EngineInput.Restored(prefix.engine(), prefix.session(), positions));
        askStages(
                prefix.engine(),
                prefix.pipeline(),
                (node, _) -> node.prefixes.getOrDefault(file, List.of()).size(),
                found -> {
                    if (found < wish.least()) {
                        done.accept(0);
                        return;
                    }
                    cluster.reach(Scenario.Trait.PREFIXES);
                    host.tell("restores a prefix from the disks");
                    askStages(
                            prefix.engine(),
                            prefix.pipeline(),
                            (node, stage) -> {
                                stage.restore(prefix.session(), node.prefixes.getOrDefault(file, List.of()));
                                return found;
                            },
                            done);
                });
    }

    /** Sources and targets are asked as the product asks them, and the pages take their time on the links. */
    private void copy(EngineEffect.CopyPages wish) {
        var rates = new HashMap<NodeId, Double>();
        var bytes = new HashMap<SimHost, Long>();
        for (EngineEffect.StageSession target : wish.targets()) {
            for (EngineEffect.StageSession source : wish.sources()) {
                if (source.sharedWith(target) instanceof LayerRange layers && hostOf(source) != hostOf(target)) {
                    long size = cluster.sizes.positionBytes() * layers.count() * (wish.to() - wish.from());
                    bytes.merge(hostOf(source), size, Long::sum);
                    bytes.merge(hostOf(target), size, Long::sum);
                }
            }
        }
        List<SimHost> stages = (wish.goesToSections() ? wish.sources() : wish.targets())
                .stream().map(this::hostOf).toList();
        ToDoubleFunction<SimHost> seconds =
                node -> bytes.getOrDefault(node, 0L) / node.hardware().link();
        double shared = stages.stream().mapToDouble(seconds).max().orElse(0);
        bytes.forEach((node, size) -> rates.put(node.id, size / Math.max(shared, seconds.applyAsDouble(node))));
        int millis =
                (int) (1000 * bytes.keySet().stream().mapToDouble(seconds).max().orElse(0));
        Consumer<String> end = failure -> coordinator.feed(new EngineInput.PagesCopied(wish, rates, failure));
        this.<List<Long>>askSessions(
                wish.sources(),
                (session, stage) -> stage.cache(session, wish.to()),
                end,
                caches -> host.process().after(millis, () -> {
                    Violation.unless(Set.copyOf(caches).size() == 1, "stages hold different pages of one prompt");
                    cluster.worked();
                    askSessions(
                            wish.targets(),
                            (session, stage) -> stage.append(
                                            session,
                                            wish.from(),
                                            caches.getFirst().subList(wish.from(), wish.to()),
                                            wish.goesToSections())
                                    ? true
                                    : null,
                            end,
                            _ -> end.accept(""));
                }));
    }

    private SimHost hostOf(EngineEffect.StageSession place) {
        return cluster.host(place.node().id());
    }

    /** @param answer gives null to refuse */
    private <T> void askSessions(
            List<EngineEffect.StageSession> places,
            BiFunction<Long, StageModel, @Nullable T> answer,
            Consumer<String> failed,
            Consumer<List<T>> done) {
        coordinator.nodes.<Optional<T>>askAll(
                places.stream().map(this::hostOf).toList(),
                (index, reply) -> {
                    EngineEffect.StageSession place = places.get(index);
                    reply.accept(Optional.ofNullable(hostOf(place).node().stage(place.pipeline(), place.stage()))
                            .map(stage -> answer.apply(place.session(), stage)));
                },
                replies -> {
                    List<T> all = replies.stream()
                            .filter(Objects::nonNull)
                            .flatMap(Optional::stream)
                            .toList();
                    if (all.size() == places.size()) {
                        done.accept(all);
                    } else {
                        failed.accept("a stage has refused");
                    }
                });
    }
}
