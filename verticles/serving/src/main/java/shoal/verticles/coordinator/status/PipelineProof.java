package shoal.verticles.coordinator.status;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.wire.Sampling;
import shoal.core.serving.Pipeline;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.groups.TensorParallelController;
import shoal.verticles.coordinator.groups.TensorParallelStatus;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.NodeCommandClient;
import shoal.verticles.coordinator.requests.EngineDriver;
import shoal.verticles.order.ModelStatus;

/** Has every stage note what goes through it while some tokens are generated, so that a client can see that they all took part. */
public final class PipelineProof {
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration GENERATION = Duration.ofSeconds(60);
    private static final int TRACE_SECONDS = 90;

    private final EngineDriver engine;
    private final TensorParallelController groups;
    private final NodeCommandClient commands;
    private final Profile profile;

    public PipelineProof(
            EngineDriver engine, TensorParallelController groups, NodeCommandClient commands, Profile profile) {
        this.engine = engine;
        this.groups = groups;
        this.commands = commands;
        this.profile = profile;
    }

    public Future<ProofMessage.Proof> prove(ServedModel model, Pipeline through, ProofMessage.AskProof wish) {
        var nodes = new TreeSet<NodeId>();
        through.hops().forEach(hop -> nodes.add(hop.node().id()));
        List<Integer> prompt = model.tokens(
                wish.prompt(), wish.tokens(), Sampling.GREEDY, model.config().contextLength());
        boolean hasGroups = !groups.formed().isEmpty();
        var rounds = new ArrayList<List<TensorParallelController.Formed>>();
        Supplier<Future<?>> countTwice = () -> hasGroups
                ? groups.refresh()
                        .map(rounds::add)
                        .compose(_ -> groups.refresh())
                        .map(rounds::add)
                : Future.succeededFuture();
        return countTwice
                .get()
                .compose(_ -> toAll(nodes, new Command.Trace(TRACE_SECONDS), Result.Receipts.class))
                .compose(_ -> generate(prompt, wish))
                .compose(done -> countTwice.get().map(done))
                .compose(done -> toAll(nodes, new Command.Trace(0), Result.Receipts.class)
                        .compose(receipts -> toAll(nodes, new Command.GetCapabilities(), Result.Capabilities.class)
                                .map(capabilities -> proof(
                                        model,
                                        through,
                                        prompt,
                                        done,
                                        receipts,
                                        capabilities,
                                        hasGroups ? TensorParallelStatus.during(rounds, through) : List.of()))));
    }

    /** A generation that is over. @param trouble why it broke, else empty */
    private record Done(long session, List<Integer> tokens, String trouble) {}

    private Future<Done> generate(List<Integer> prompt, ProofMessage.AskProof wish) {
        Promise<String> over = Promise.promise();
        var tokens = new ArrayList<Integer>();
        long id = EngineDriver.newId();
        // It has no drafts, since the stages' notes must match the answer token for token.
        engine.submit(
                Request.generation(
                        id, wish.user(), Request.Audience.INTERNAL, Set.of(), prompt, wish.tokens(), Sampling.GREEDY),
                null,
                event -> {
                    if (event instanceof RequestEvent.Token next) {
                        tokens.add(next.token().id());
                    } else if (event instanceof RequestEvent.End end) {
                        over.tryComplete(end instanceof RequestEvent.Failed failed ? failed.message() : "");
                    }
                });
        return over.future()
                .timeout(GENERATION.toSeconds(), TimeUnit.SECONDS)
                .onFailure(_ -> engine.cancel(id))
                .otherwise("no end of it within " + GENERATION.toSeconds() + " s")
                .map(trouble -> new Done(id, List.copyOf(tokens), trouble));
    }

    /** Answers of those that answer. */
    private <T extends Result> Future<Map<NodeId, T>> toAll(Iterable<NodeId> nodes, Command command, Class<T> result) {
        Map<NodeId, T> answers = new HashMap<>();
        var asking = new ArrayList<Future<?>>();
        for (NodeId node : nodes) {
            asking.add(commands.ask(node, command, result, ASK_TIMEOUT).onSuccess(answer -> answers.put(node, answer)));
        }
        return Future.join(asking).transform(_ -> Future.succeededFuture(answers));
    }

    private ProofMessage.Proof proof(
            ServedModel model,
            Pipeline through,
            List<Integer> prompt,
            Done done,
            Map<NodeId, Result.Receipts> receipts,
            Map<NodeId, Result.Capabilities> capabilities,
            List<ProofMessage.ProvenHelp> helpers) {
        var files = new ArrayList<ProofMessage.ProvenFile>();
        for (Pipeline.Hop hop : through.hops()) {
            ModelManifest.Shard shard = hop.shard();
            files.add(new ProofMessage.ProvenFile(
                    shard.name(),
                    ModelStatus.range(shard.layers()),
                    shard.piecesRoot().toHex(),
                    shard.infoHash().hash().toHex(),
                    shard.size(),
                    List.of(hop.node().id().toHex())));
        }
        var stages = new ArrayList<ProofMessage.ProvenStage>();
        for (int stage = 0; stage < through.hops().size(); stage++) {
            Pipeline.Hop hop = through.hops().get(stage);
            int number = stage;
            Result.Receipts told = receipts.get(hop.node().id());
            Result.Capabilities has = capabilities.get(hop.node().id());
            Result.Receipt receipt = told == null
                    ? null
                    : told.receipts().stream()
                            .filter(each -> each.session() == done.session() && each.stage() == number)
                            .findFirst()
                            .orElse(null);
            boolean loaded = has != null
                    && has.loaded().stream()
                            .anyMatch(shard -> shard.layers().equals(hop.shard().layers())
                                    && shard.piecesRoot().equals(hop.shard().piecesRoot()));
            stages.add(new ProofMessage.ProvenStage(
                    hop.node().id().toHex(),
                    ModelStatus.range(hop.shard().layers()),
                    loaded,
                    receipt == null ? 0 : receipt.tokensIn(),
                    receipt == null ? null : receipt.hashIn().toHex(),
                    receipt == null ? 0 : receipt.tokensOut(),
                    receipt == null ? null : receipt.hashOut().toHex(),
                    told == null
                            ? "the node does not answer"
                            : receipt == null ? "the node noted nothing of this generation" : ""));
        }
        return new ProofMessage.Proof(
                model.name(),
                model.manifest().modelRoot().toHex(),
                model.isUnsplit(),
                profile.cluster().name(),
                profile.bootstrapEndpoints().stream().map(Endpoint::toString).toList(),
                files,
                stages,
                helpers,
                prompt,
                done.tokens(),
                done.trouble());
    }
}
