package shoal.bench.experts;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import shoal.bench.report.Report;
import shoal.codec.base.NodeId;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.StageEntry;
import shoal.core.audit.AuditDraw;
import shoal.core.audit.Verdict;
import shoal.engine.model.ModelFile;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.peer.PeerRefusedException;

/** Whether audits find each {@link Lie} within the stated number of tokens, on the bundled model; and what they cost on a larger one. */
final class LiarsPart implements Part {
    private static final int PERCENT = 25;
    private static final int INTERVAL = 32;
    private static final int BOUND = AuditDraw.certainWithin(PERCENT) * INTERVAL;
    private static final int TOKENS = 192;
    private static final int COST_TOKENS = 128;
    private static final String PROMPT = "Once upon a time";
    private static final String SAMPLED = "audit.percent=" + PERCENT;
    private static final String HELD = "audit.hold=true";

    @Override
    public void measure(Setup setup, Report report) throws Exception {
        Path small =
                Files.createDirectories(setup.scratch().resolve("liars-small")).resolve("stories.gguf");
        try (InputStream bundled =
                Objects.requireNonNull(LiarsPart.class.getResourceAsStream("/models/stories-q8_0.gguf"))) {
            Files.copy(bundled, small);
        }
        find(setup, small, report);
        if (!setup.tiny()) {
            Path large = Files.createDirectories(setup.scratch().resolve("liars-large"))
                    .resolve("dense.gguf");
            cost(setup, Files.copy(setup.randomDense(), large), report);
        }
    }

    private static void find(Setup setup, Path model, Report report) throws Exception {
        Tokenizer tokenizer = tokenizer(model);
        GenerationFrame.Generate request = request(tokenizer, TOKENS);
        List<Lie> lies = setup.tiny() ? List.of(Lie.ONE_BIT) : List.of(Lie.values());
        List<String> modes = setup.tiny() ? List.of(HELD) : List.of(SAMPLED, HELD);
        int found = 0;
        try (var swarm = new AuditedSwarm(setup.scratch().resolve("liars-find"))) {
            swarm.start(Objects.requireNonNull(model.getParent()), tokenizer.size());
            for (String mode : modes) {
                swarm.coordinate(mode, "audit.tokens=" + INTERVAL);
                for (Lie lie : lies) {
                    setup.progress().accept("liars: " + lie.text + ", " + mode);
                    found += isFound(swarm, lie, mode, request, report) ? 1 : 0;
                }
            }
        }
        report.ratio(
                "liars found within the stated number of tokens", (double) found / (lies.size() * modes.size()), 1);
    }

    private static boolean isFound(
            AuditedSwarm swarm, Lie lie, String mode, GenerationFrame.Generate request, Report report)
            throws Exception {
        String what = lie.text + ", " + mode;
        GenerateClient.Answer honest = swarm.generate(request);
        if (!swarm.state().audits().liars().isEmpty()) {
            report.fail("an honest node was accused before " + what);
        }
        // Layers move back to a node that was let in again, which is over by now.
        List<StageEntry> stages = swarm.generate(new GenerationFrame.Generate(PROMPT, 1, Sampling.GREEDY))
                .stages();
        NodeId chosen =
                (lie == Lie.WRONG_TOKEN || lie == Lie.ONE_LOGIT_BIT ? stages.getLast() : stages.getFirst()).node();
        // It is not known which node will be drawn to audit, so all but the first stage's node are ready to lie.
        Set<NodeId> lying = lie != Lie.AS_AUDITOR
                ? Set.of(chosen)
                : swarm.nodes().stream().filter(node -> !node.equals(chosen)).collect(Collectors.toSet());
        lying.forEach(node -> swarm.liar(node).tell(lie));
        GenerateClient.Answer answer;
        try {
            answer = swarm.generate(request);
        } catch (PeerRefusedException wrongTokensWereSent) {
            if (mode.equals(HELD)) {
                throw wrongTokensWereSent;
            }
            answer = swarm.generate(request);
        }
        if (!answer.tokens().equals(honest.tokens())) {
            report.fail("the final text differs from an honest run's with " + what);
        }
        List<Verdict> verdicts = swarm.state().audits().liars();
        int latest = 0;
        for (Verdict verdict : verdicts) {
            int firstLie = swarm.liar(verdict.node()).firstLie();
            if (!lying.contains(verdict.node()) || firstLie < 0) {
                report.fail("an honest node was accused with " + what);
            }
            latest = Math.max(
                    latest,
                    verdict.lie().claim().length()
                            - Math.max(firstLie, honest.promptTokens().size() - 1));
        }
        lying.forEach(node -> swarm.liar(node).tell(null));
        swarm.pardon(verdicts.stream().map(Verdict::node).toList());
        if (verdicts.isEmpty() || latest > (mode.equals(HELD) ? INTERVAL : BOUND)) {
            report.fail("not found in time: " + what);
            return false;
        }
        report.row("what", "found: " + what, "value", latest, "unit", "tokens after the first lie");
        return true;
    }

    /** Auditors share the stages' cores here, so all of their work shows. */
    private static void cost(Setup setup, Path model, Report report) throws Exception {
        GenerationFrame.Generate request = request(tokenizer(model), COST_TOKENS);
        var rates = new LinkedHashMap<String, Double>();
        var texts = new HashSet<List<Integer>>();
        try (var swarm = new AuditedSwarm(setup.scratch().resolve("liars-cost"))) {
            swarm.start(Objects.requireNonNull(model.getParent()), 0);
            for (String mode : List.of(HELD, SAMPLED, "audit.percent=0")) {
                setup.progress().accept("liars: tokens/s with " + mode);
                swarm.coordinate(mode);
                swarm.generate(request(
                        tokenizer(model), INTERVAL)); // Under the first mode every auditor fetches its layers now.
                GenerateClient.Answer answer = swarm.generate(request);
                texts.add(answer.tokens());
                rates.put(mode, answer.tokens().size() * 1e6 / answer.totalMicros());
            }
            if (texts.size() != 1 || !swarm.state().audits().liars().isEmpty()) {
                report.fail("audits changed the text of honest nodes, or accused one");
            }
        }
        double off = rates.lastEntry().getValue();
        rates.forEach((mode, rate) ->
                report.row("what", setup.like() + " on three nodes, " + mode, "value", rate, "unit", "tokens/s"));
        rates.pollLastEntry();
        rates.forEach((mode, rate) -> report.ratio("tokens/s with " + mode + " over none", rate / off));
    }

    /** It never ends before its limit. */
    private static GenerationFrame.Generate request(Tokenizer tokenizer, int tokens) {
        List<Sampling.Bias> noEnd = tokenizer.endOfGeneration().stream()
                .map(token -> new Sampling.Bias(token, Float.NEGATIVE_INFINITY))
                .toList();
        return new GenerationFrame.Generate(PROMPT, tokens, new Sampling(0.8f, 40, 1, 0, 42).withLogitBias(noEnd));
    }

    private static Tokenizer tokenizer(Path model) throws IOException {
        try (ModelFile file = ModelFile.open(model)) {
            return Tokenizers.of(file.header());
        }
    }
}
