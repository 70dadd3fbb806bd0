package shoal.bench.experts;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;
import shoal.bench.race.LlamaBench;
import shoal.bench.report.Report;
import shoal.bridge.kernel.KernelSettings;
import shoal.codec.expert.ExpertRegistry;
import shoal.engine.model.ModelFile;
import shoal.verticles.cli.Relaunch;

/** Tokens a second with a share of the experts in memory, beside llama.cpp under the same limit. */
final class PagingPart implements Part {
    /** Beside the trunk and the experts, each process gets this. llama.cpp needs less than a JVM, and caches experts in the rest. */
    private static final long PROGRAM_BYTES = 300L << 20;

    private record Ours(double rate, long checksum, long loadedBytes, long wastedBytes) {}

    @Override
    public void measure(Setup setup, Report report) throws IOException, InterruptedException {
        measure(setup, setup.randomMixture(), setup.mixture(), report);
        Path trained = setup.trained();
        if (trained != null && !setup.tiny()) {
            measure(setup, trained, String.valueOf(trained.getFileName()), report);
        }
        if (setup.peer() == null) {
            report.note("No --peer is given, so llama.cpp did not run.");
        }
    }

    private static void measure(Setup setup, Path model, String name, Report report)
            throws IOException, InterruptedException {
        // A smaller model would fit the memory that llama.cpp does not need for itself.
        boolean isLarge = Files.size(model) > 2 * PROGRAM_BYTES;
        int tokens = setup.tiny() ? 4 : isLarge ? 96 : 256;
        long experts;
        long trunk;
        try (ModelFile file = ModelFile.open(model)) {
            experts = ExpertRegistry.of(file.header()).totalBytes();
            trunk = file.sizeBytes() - experts;
        }
        if (experts == 0) {
            throw new IllegalArgumentException(model + " has no experts; name a mixture.");
        }
        Ours whole = null;
        for (int percent : setup.tiny() ? List.of(100, 50) : List.of(100, 50, 25)) {
            long limit = experts * percent / 100;
            String what = name + ", " + percent + " % of the experts";
            setup.progress().accept(what + " …");
            try (MemoryLimit memory = setup.tiny() ? null : MemoryLimit.of(trunk + limit + PROGRAM_BYTES)) {
                boolean limited = memory != null && MemoryLimit.evict(model);
                UnaryOperator<List<String>> around = memory == null ? UnaryOperator.identity() : memory::around;
                Ours ours = run(around, model, percent == 100 ? 0 : limit, tokens);
                whole = whole == null ? ours : whole;
                report.row("what", what, "value", ours.rate(), "unit", "tokens/s");
                if (percent < 100) {
                    report.row("what", what + ": read for each token", "value", ours.loadedBytes() / 1e6, "unit", "MB")
                            .row("what", what + ": read in vain", "value", ours.wastedBytes() / 1e6, "unit", "MB")
                            .ratio(what + " over all of them", ours.rate() / whole.rate());
                }
                if (ours.checksum() != whole.checksum()) {
                    report.fail(what + ": the logits differ from those with all experts in memory");
                }
                if (!limited) {
                    report.note(
                            "The processes had no memory limit, so experts came from the page cache, and llama.cpp did not run.");
                } else if (isLarge && setup.peer() != null && MemoryLimit.evict(model)) {
                    race(setup.peer(), around, model, tokens, what, ours, percent == 50, report);
                }
            }
        }
    }

    private static void race(
            Path peer,
            UnaryOperator<List<String>> around,
            Path model,
            int tokens,
            String what,
            Ours ours,
            boolean hasAim,
            Report report)
            throws InterruptedException {
        try {
            double theirs = LlamaBench.parse("llama.cpp=" + peer, List.of())
                    .run(
                            around,
                            model.toAbsolutePath(),
                            KernelSettings.defaults().threads(),
                            PagingWorker.PROMPT,
                            tokens,
                            0)
                    .decode();
            report.row("what", what + ": llama.cpp", "value", theirs, "unit", "tokens/s");
            if (hasAim) {
                report.ratio(what + " over llama.cpp", ours.rate() / theirs, 2);
            } else {
                report.ratio(what + " over llama.cpp", ours.rate() / theirs);
            }
        } catch (IOException failure) {
            report.rivalFailed(
                    what,
                    what + ": " + failure.getMessage()
                            + ". A build that repacks weights copies them, and exceeds the limit.");
        }
    }

    private static Ours run(UnaryOperator<List<String>> around, Path model, long limit, int tokens)
            throws IOException, InterruptedException {
        var command = new ArrayList<>(
                List.of(Path.of(System.getProperty("java.home"), "bin", "java").toString()));
        command.addAll(Relaunch.FLAGS);
        command.addAll(List.of(
                "-cp",
                System.getProperty("java.class.path"),
                PagingWorker.class.getName(),
                model.toString(),
                String.valueOf(limit),
                String.valueOf(tokens)));
        Process process = new ProcessBuilder(around.apply(command))
                .redirectErrorStream(true)
                .start();
        try {
            String said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
            if (process.waitFor() != 0) {
                throw new IOException(
                        "Shoal's side ended with " + process.exitValue() + ": " + said.replace('\n', ' '));
            }
            String[] words = said.lines().toList().getLast().split(" ", -1);
            return new Ours(
                    Double.parseDouble(words[0]),
                    Long.parseLong(words[1]),
                    Long.parseLong(words[2]),
                    Long.parseLong(words[3]));
        } finally {
            process.destroyForcibly();
        }
    }
}
