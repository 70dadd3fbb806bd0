package shoal.bench.experts;

import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import shoal.bench.report.Report;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertUse;
import shoal.codec.wire.Sampling;
import shoal.core.expert.Gatekeeper;
import shoal.core.expert.GatekeeperTraining;
import shoal.core.expert.PromptWords;
import shoal.core.expert.RequestUsage;
import shoal.engine.expert.DiskExperts;
import shoal.engine.expert.ExpertCache;
import shoal.engine.expert.ExpertEvent;
import shoal.engine.expert.PagedModel;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;

/** What the gatekeeper's classifier foresees from a prompt's words, beside the experts that are most used whatever the topic. */
final class TopicsPart implements Part {
    private static final List<String> TOPICS = List.of(
            "Write a Python function that counts every %s in a list.",
            "Erzähle auf Deutsch eine Geschichte über das Wort %s.",
            "Solve: one %s costs 12, and three cost 5x + 1. So x =",
            "Once upon a time, a little %s lived");
    private static final List<String> TRAINED_ON = List.of("fish", "boat", "star", "cake");
    private static final List<String> ASKED = List.of("rabbit", "stone");

    @Override
    public void measure(Setup setup, Report report) throws IOException {
        Path model = setup.trained();
        if (model == null) {
            return;
        }
        int tokens = setup.tiny() ? 2 : 32;
        try (ModelFile file = ModelFile.open(model);
                Kernels kernels = KernelChoice.open(new KernelSettings(
                                KernelSettings.CPU, KernelSettings.defaults().threads()))
                        .kernels();
                var cache = new ExpertCache(
                        ExpertRegistry.of(file.header()), Long.MAX_VALUE, new DiskExperts(file, false));
                var generator = LocalGenerator.open(new PagedModel(file, cache), StageSettings.of(kernels))) {
            Function<String, List<ExpertUse>> usage = prompt -> {
                Map<ExpertId, Integer> uses = new HashMap<>();
                cache.listen((event, id) -> {
                    if (event == ExpertEvent.HIT || event == ExpertEvent.LATE || event == ExpertEvent.MISS) {
                        uses.merge(id, 1, Integer::sum);
                    }
                });
                generator.generate(prompt, tokens, Sampling.GREEDY, _ -> {});
                return ExpertUse.ranked(uses, Integer.MAX_VALUE);
            };
            List<RequestUsage> requests = prompts(TRAINED_ON).stream()
                    .map(prompt -> new RequestUsage(new PromptWords(prompt).hashes(), usage.apply(prompt)))
                    .toList();
            Map<String, List<ExpertUse>> asked =
                    prompts(ASKED).stream().collect(Collectors.toMap(prompt -> prompt, usage));
            String what = model.getFileName() + ": uses within the half that is announced";
            int half = cache.registry().count() / 2;
            report.row("what", what + " by topic", "value", covered(requests, TOPICS.size(), asked, half), "unit", "%")
                    .row("what", what + " without topics", "value", covered(requests, 1, asked, half), "unit", "%");
        }
    }

    private static List<String> prompts(List<String> words) {
        return words.stream()
                .flatMap(word -> TOPICS.stream().map(topic -> topic.replace("%s", word)))
                .toList();
    }

    private static double covered(
            List<RequestUsage> requests, int clusters, Map<String, List<ExpertUse>> asked, int most) {
        var gatekeeper = new Gatekeeper(List.of());
        gatekeeper.use(GatekeeperTraining.of(requests, clusters).clusters());
        long covered = 0;
        long all = 0;
        for (Map.Entry<String, List<ExpertUse>> request : asked.entrySet()) {
            Set<ExpertId> announced =
                    Set.copyOf(gatekeeper.experts(gatekeeper.read(new PromptWords(request.getKey())), most));
            for (ExpertUse use : request.getValue()) {
                covered += announced.contains(use.id()) ? use.tokens() : 0;
                all += use.tokens();
            }
        }
        return 100.0 * covered / all;
    }
}
