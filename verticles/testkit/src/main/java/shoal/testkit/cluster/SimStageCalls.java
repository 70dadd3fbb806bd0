package shoal.testkit.cluster;

import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;
import shoal.core.audit.SignedClaim;
import shoal.core.serving.CheckOutcome;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Pipeline;

/** A simulated coordinator's audits. An audit finds every lie. */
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
                        _ -> coordinator.feed(new EngineInput.AuditBegun(wish.session())));
            }
            case EngineEffect.EndAudit(long session) ->
                Violation.unless(audited.remove(session), "an audit ends twice");
            case EngineEffect.Check wish ->
                askStages(
                        wish.engine(),
                        wish.pipeline(),
                        least -> coordinator.feed(new EngineInput.Checked(wish, check(wish, least > 0))));
            default -> {} // No file rests on a lie, since audits exclude them.
        }
    }

    /** @param done takes the least reply, which is -1 from a stage that is gone */
    private void askStages(long engine, Pipeline pipeline, IntConsumer done) {
        List<SimHost> nodes = pipeline.hops().stream()
                .map(hop -> cluster.host(hop.node().id()))
                .toList();
        coordinator.nodes.<Integer>askAll(
                nodes,
                (index, reply) -> reply.accept(nodes.get(index).node().stage(engine, index) != null ? 1 : -1),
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
}
