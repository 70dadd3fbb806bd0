package shoal.verticles.coordinator.audits;

import io.vertx.core.Future;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.stream.IntStream;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.StageEntry;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Choosing;
import shoal.core.audit.Claim;
import shoal.core.audit.Contradiction;
import shoal.core.audit.HashChain;
import shoal.core.audit.SignedClaim;
import shoal.core.audit.StageSetup;
import shoal.core.serving.CheckOutcome;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.Pipeline;
import shoal.engine.generate.Recomputation;
import shoal.verticles.coordinator.model.ServedModel;

/** The checkpoints of one generation through one pipeline: all stages sign, their claims are compared, and some are audited. */
final class PipelineCheck {
    private final Audits audits;
    private final ServedModel model;
    private final Pipeline pipeline;
    private final long number;
    private final long session;
    private EngineEffect.Check answer;
    private final List<StageAudit> stages = new ArrayList<>();

    PipelineCheck(Audits audits, ServedModel model, EngineEffect.Check first) {
        this.audits = audits;
        this.model = model;
        answer = first;
        session = first.session();
        pipeline = first.pipeline();
        number = first.engine();
        for (Pipeline.Hop hop : pipeline.hops()) {
            stages.add(new StageAudit(audits, model, hop, stages.size(), number, session, () -> answer.tokens()));
        }
    }

    Pipeline pipeline() {
        return pipeline;
    }

    /** One at a time. */
    Future<CheckOutcome> check(EngineEffect.Check wish) {
        answer = wish;
        List<Integer> known = wish.tokens();
        boolean endToken = wish.checkpoint().endToken(); // Only the last stage knows which.
        int length = known.size() - (endToken ? 0 : 1);
        List<Future<SignedClaim>> asked = IntStream.range(0, stages.size())
                .mapToObj(stage -> claim(stage, length))
                .toList();
        return Future.join(asked)
                .transform(_ -> {
                    var claims = new ArrayList<SignedClaim>();
                    for (Future<SignedClaim> claim : asked) {
                        if (claim.failed()) {
                            return Future.<CheckOutcome>succeededFuture(new CheckOutcome.Unclear(
                                    String.valueOf(claim.cause().getMessage()), nodes(claims.size(), -1)));
                        }
                        claims.add(claim.result());
                    }
                    return compare(claims, endToken ? withEndToken(known, claims.getLast()) : known);
                })
                .otherwise(failure -> new CheckOutcome.Unclear(
                        String.valueOf(failure.getMessage()),
                        failure instanceof StageAudit.WithheldException withheld ? List.of(withheld.node) : List.of()));
    }

    private Future<SignedClaim> claim(int stage, int length) {
        Pipeline.Hop hop = pipeline.hops().get(stage);
        return audits.calls()
                .ask(hop.node(), new AuditMessage.AskClaim(number, stage, session, length), AuditMessage.Claimed.class)
                .compose(reply -> {
                    Claim claim = reply.claim().claim();
                    StageSetup setup = claim.setup();
                    Claim.Choice choice = claim.choice();
                    boolean fits = setup.model().equals(model.manifest().modelRoot())
                            && setup.file().equals(hop.shard().piecesRoot())
                            && setup.layers().equals(hop.shard().layers())
                            && setup.output() == pipeline.sentBy(stage, audits.activations(model))
                            && (choice == null
                                    ? stage < stages.size() - 1
                                    : stage == stages.size() - 1
                                            && choice.first() >= answer.start()
                                            && choice.first() <= length
                                            && choice.state().equals(answer.stateAt(choice.first())));
                    if (!audits.trust().allows(hop.node().id(), claim.helpers())) {
                        return Future.failedFuture(
                                "node " + hop.node().id().toShortHex() + " signed for helpers that it was not given");
                    }
                    return fits
                            ? audits.calls().authentic(reply.claim(), hop.node().id())
                            : Future.failedFuture("node " + hop.node().id().toShortHex()
                                    + " signed for other work than it was given");
                });
    }

    /** The scheduler does not tell which end token came, so it is the one that fits the last stage's claim, if any does. */
    private List<Integer> withEndToken(List<Integer> known, SignedClaim last) {
        Claim.Choice choice = last.claim().choice();
        var tokens = new ArrayList<>(known);
        tokens.add(0);
        for (int end : model.tokenizer().endOfGeneration()) {
            tokens.set(known.size(), end);
            if (choice != null
                    && last.claim()
                            .output()
                            .equals(HashChain.ofTokens(tokens.subList(choice.first(), tokens.size())))) {
                break;
            }
        }
        return tokens;
    }

    private Future<CheckOutcome> compare(List<SignedClaim> claims, List<Integer> tokens) {
        List<Claim> bare = claims.stream().map(SignedClaim::claim).toList();
        Contradiction found = Contradiction.among(bare, answer.sampling(), answer.promptSize(), tokens);
        if (found != null) {
            return Future.succeededFuture(new CheckOutcome.Spoiled(found.what(), nodes(found.before(), found.after())));
        }
        // Only now, with every stage bound by its signature, is the audited stage drawn.
        var auditable = new ArrayList<StageAudit>();
        var differing = new TreeMap<Integer, SignedClaim>();
        var running = new ArrayList<Future<?>>();
        for (int index = 0; index < stages.size(); index++) {
            int stage = index;
            Claim claim = bare.get(stage);
            if (!Recomputation.canRepeat(claim.setup())) {
                audits.unauditable(pipeline.hops().get(stage));
                continue;
            }
            StageAudit audit = stages.get(stage);
            StageEntry entry = pipeline.entries().get(stage);
            auditable.add(audit);
            if (audit.confirmedLength() < claim.length() && audits.draw().draw(entry)) {
                boolean chooses = claim.choice() != null;
                Hash256 expected =
                        chooses ? HashChain.ofTokens(tokens.subList(answer.start(), tokens.size())) : claim.output();
                running.add(audit.recompute(claim, chooses ? answer.choosingFrom(answer.start()) : null)
                        .onSuccess(second -> {
                            // A last stage that took over has signed for fewer tokens than the auditor, so its logits
                            // cannot be compared.
                            if (second.claim().output().equals(expected)
                                    && (!second.claim().isAbout(claim)
                                            || second.claim().result().equals(claim.result()))) {
                                audit.confirmed(second);
                                audits.confirmed(entry);
                            } else {
                                differing.put(stage, second);
                            }
                        }));
            }
        }
        return Future.join(running).transform(all -> {
            if (!differing.isEmpty()) {
                return settle(
                        claims, differing.firstKey(), differing.firstEntry().getValue());
            }
            int confirmed = auditable.stream()
                    .mapToInt(StageAudit::confirmedLength)
                    .min()
                    .orElse(0);
            return all.failed()
                    ? Future.failedFuture(all.cause())
                    : Future.succeededFuture(
                            new CheckOutcome.Passed(claims, confirmations(), confirmed, tokens.getLast()));
        });
    }

    /**
     * An auditor got another result than a stage, so this coordinator recomputes the claims of both. In a model that sees, rows can say
     * that they belong to one image, and their result then depends on how they were batched. An earlier stage could frame a later
     * one with such rows, so there the earlier stages are judged first.
     */
    private Future<CheckOutcome> settle(List<SignedClaim> claims, int stage, SignedClaim auditors) {
        Future<Boolean> found = Future.succeededFuture(false);
        for (int index = model.layout().pictureWidth() > 0 ? 0 : stage; index <= stage; index++) {
            SignedClaim signed = claims.get(index);
            StageAudit audit = stages.get(index);
            if (Recomputation.canRepeat(signed.claim().setup())) {
                Claim.Choice choice = signed.claim().choice();
                Choosing choosing = choice == null ? null : answer.choosingFrom(choice.first());
                found = found.compose(lied -> lied ? Future.succeededFuture(true) : audit.judge(signed, choosing));
            }
        }
        Choosing asked = auditors.claim().choice() == null ? null : answer.choosingFrom(answer.start());
        String why = "an audit of layers " + auditors.claim().setup().layers() + " gave another result";
        return found.compose(lied -> lied || audits.isSelf(auditors.node())
                        ? Future.succeededFuture(lied)
                        : stages.get(stage).judge(auditors, asked))
                .<CheckOutcome>map(lied -> new CheckOutcome.Spoiled(why, lied ? List.of() : nodes(stage, -1)))
                .otherwise(failure -> new CheckOutcome.Spoiled(
                        why + ", and the coordinator could not recompute it: " + failure.getMessage(),
                        nodes(stage, -1)));
    }

    private List<SignedClaim> confirmations() {
        var all = new ArrayList<SignedClaim>();
        stages.forEach(stage -> all.add(stage.confirmation()));
        return all;
    }

    private List<NodeId> nodes(int one, int other) {
        return IntStream.of(one, other)
                .filter(stage -> stage >= 0)
                .mapToObj(stage -> pipeline.hops().get(stage).node().id())
                .distinct()
                .toList();
    }

    void close() {
        stages.forEach(StageAudit::close);
    }
}
