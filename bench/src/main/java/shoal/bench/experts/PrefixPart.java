package shoal.bench.experts;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import shoal.bench.report.Report;
import shoal.bridge.hash.BlockHashers;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Hash256;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefixHeader;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.prefix.PrefixStates;
import shoal.engine.prefix.SharedStage;
import shoal.verticles.prefix.DiskPrefixSource;
import shoal.verticles.prefix.PrefixStore;
import shoal.verticles.store.FileHasher;

/** How soon a kept prefix is ready in a model that was just opened, beside the time that prefilling its tokens takes. */
final class PrefixPart implements Part {
    /** The measures of SmolLM2-135M, with a longer context. */
    private static final Recipe SHAPE =
            new Recipe("prefix", Recipe.Family.LLAMA, 30, 576, 9, 3, 64, 1536, 49_152, 32_768, 1e5f, 0, 0, 0, true);

    private static final int TOKENS = 16_000;
    private static final int TINY_TOKENS = 64;
    private static final double AIM = 20;

    @Override
    public void measure(Setup setup, Report report) throws IOException {
        int count = setup.tiny() ? TINY_TOKENS : TOKENS;
        Path model = setup.scratch().resolve("prefix.gguf");
        RandomModel.write(setup.tiny() ? Recipe.of("llama-tiny") : SHAPE, FileType.Q8_0, false, 1, model, _ -> {});
        Hash256 root = new FileHasher(BlockHashers.best()).hash(model).piecesRoot();
        Path made = setup.scratch().resolve("prefixes");
        int[] prompt = new Random(1).ints(count + 1, 3, 500).toArray();
        List<LocalGenerator.Token> expected;
        long prefillNanos;
        long bytes;
        try (var first = new TimedModel(model, null, 0);
                SequenceMemory memory = first.stage().openSequence()) {
            long begun = System.nanoTime();
            PrefixStates.read(first.stage(), memory, prompt, count, _ -> {});
            prefillNanos = System.nanoTime() - begun;
            PrefixHeader header = PrefixStates.describe(
                    first.kind(root), first.stage().range(), PageHashes.of(prompt, count), List.of(), memory);
            bytes = Files.size(new PrefixStore(made, report::fail)
                    .make(header, file -> PrefixStates.save(SharedStage.alone(first.stage()), memory, file)));
            expected = first.answer(prompt, (_, _, _) -> memory.fork(count)).tokens();
        }
        try (var second = new TimedModel(model, null, 0)) {
            var shelf = new PrefixStore(made, report::fail);
            TimedModel.Answer again = second.answer(
                    prompt, new DiskPrefixSource(shelf, second.stage(), () -> second.kind(root), report::fail));
            if (again.supplied() != count || !again.tokens().equals(expected)) {
                report.fail(
                        "the kept prefix gave " + again.supplied() + " of " + count + " tokens, or another answer.");
            }
            report.row("what", "reading " + count + " tokens", "value", prefillNanos / 1e9, "unit", "s");
            report.row("what", "their kept prefix", "value", bytes / 1e6, "unit", "MB");
            report.row("what", "finding, checking and loading it", "value", again.supplyNanos() / 1e9, "unit", "s");
            report.row(
                    "what",
                    "the same as a share of reading",
                    "value",
                    (double) again.supplyNanos() / prefillNanos,
                    "unit",
                    "");
            report.ratio("prefix: reading / loading", (double) prefillNanos / again.supplyNanos(), AIM);
            report.note(
                    "The prefix is loaded into a model that was opened anew; the system's page cache may still hold its file.");
        }
    }
}
