package shoal.bench.race;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.ToDoubleBiFunction;
import java.util.stream.Collectors;
import shoal.bench.report.Report;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.HostKernels;
import shoal.engine.arch.Architectures;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.TensorSource;

/**
 * Predicts the speed-up on more threads than this machine has: the time of one thread over the {@link CriticalPath}. It is a bound, since it knows nothing of
 * the memory's bandwidth. Two threads are both predicted and measured, as a check.
 */
record ManyThreads(List<Integer> counts, int depth, int prompt, int rounds, Report report, Consumer<String> progress) {
    private static final int MOST_WARM_UPS = 300;
    private static final long WARM_UP_NANOS = 20_000_000_000L;

    /** A token is short, so it is repeated more often than a prompt. */
    private static final int TOKENS_A_ROUND = 5;

    private static final int NAMED = 5;

    void run(String name, TensorSource model, int layers, String provider) {
        try (Kernels opened = KernelChoice.open(
                        new KernelSettings(provider.equals("auto") ? KernelSettings.CPU : provider, 1))
                .kernels()) {
            ModelConfig config = Architectures.config(model.header());
            if (!(opened instanceof HostKernels kernels)
                    || config.layers() <= CutStep.LAYERS
                    || (long) depth + Math.max(prompt, CutStep.REHEARSED_TOKENS) >= config.contextLength()) {
                throw new IllegalArgumentException("--as-for needs kernels of the CPU, more than " + CutStep.LAYERS
                        + " layers, and a context beyond --depth and --prompt together. " + name + " has "
                        + config.layers() + " layers and a context of " + config.contextLength() + ".");
            }
            progress.accept(name + " warms up …");
            try (var step = new CutStep(model, layers, kernels, depth, prompt);
                    var idle = new CutStep(model, layers, kernels, depth, 1);
                    var two = new ComputePool(2)) {
                long begun = System.nanoTime();
                for (int i = 0; i < MOST_WARM_UPS && System.nanoTime() - begun < WARM_UP_NANOS; i++) {
                    step.time(new CriticalPath(counts.get(i % counts.size()), null), 1);
                    idle.rehearse();
                }
                predict(name + ", decode", step, 1, rounds * TOKENS_A_ROUND, two);
                step.time(new CriticalPath(counts.getLast(), null), prompt);
                predict(name + ", prefill", step, prompt, rounds, two);
            }
        }
    }

    private void predict(String what, CutStep step, int tokens, int repeats, ComputePool two) {
        progress.accept(what + " …");
        var one = new CriticalPath(1, null);
        var measured = new CriticalPath(2, two);
        List<CriticalPath> predicted =
                counts.stream().map(count -> new CriticalPath(count, null)).toList();
        for (int i = 0; i < repeats; i++) {
            step.time(one, tokens);
            predicted.forEach(path -> step.time(path, tokens));
            if (counts.contains(2)) {
                step.time(measured, tokens);
            }
        }
        double alone = one.total().path();
        for (CriticalPath path : predicted) {
            CriticalPath.Cost all = path.total();
            var cells = new ArrayList<Object>(List.of(
                    "step",
                    what,
                    "threads",
                    path.threads(),
                    "work, ms",
                    all.work() / 1e6,
                    "critical path, ms",
                    all.path() / 1e6,
                    "speed-up, at most",
                    alone / all.path()));
            if (path.threads() == 2) {
                cells.addAll(List.of("measured", alone / measured.total().path()));
            }
            report.row(cells.toArray());
            Map<String, CriticalPath.Cost> uncut = one.byName();
            report.note(what + ", " + path.threads() + " threads. Serial: " + largest(path, (_, cost) -> cost.serial())
                    + ". Lost by cutting: "
                    + largest(
                            path,
                            (name, cost) -> cost.path()
                                    - cost.serial()
                                    - (uncut.getOrDefault(name, cost).work() - cost.serial()) / path.threads()));
            if (path.threads() == 16) {
                report.ratio(what + ": predicted speed-up of 16 threads", alone / all.path(), 13);
            }
        }
        report.note(String.format(
                Locale.ROOT, "%s, one thread: %.1f ms. %s", what, alone / 1e6, largest(one, (_, cost) -> cost.work())));
    }

    /** Operations by their share of the critical path. */
    private static String largest(CriticalPath path, ToDoubleBiFunction<String, CriticalPath.Cost> nanos) {
        double all = path.total().path();
        return path.byName().entrySet().stream()
                .map(each -> Map.entry(each.getKey(), 100 * nanos.applyAsDouble(each.getKey(), each.getValue()) / all))
                .sorted(Map.Entry.<String, Double>comparingByValue().reversed())
                .limit(NAMED)
                .map(each -> String.format(Locale.ROOT, "%s %.1f %%", each.getKey(), each.getValue()))
                .collect(Collectors.joining(", "));
    }
}
