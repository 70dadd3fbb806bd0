package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.bridge.generate.Drafter;
import shoal.bridge.generate.ModelDrafter;
import shoal.bridge.generate.PromptLookup;
import shoal.codec.wire.Sampling;
import shoal.verticles.cli.files.Models;

/** The options of speculative decoding. */
final class DraftOptions {
    @Option(
            names = "--draft",
            paramLabel = "MODEL",
            description = "A smaller model with the same vocabulary, which guesses ahead; the text stays the same.")
    private @Nullable String draft;

    @Option(
            names = "--lookup",
            description = "Guess ahead from what stands in the text already; the text stays the same.")
    private boolean lookup;

    /** A drafter that owns what it opened, for so many positions; null for none. */
    @Nullable Drafter open(LocalModel model, Sampling sampling, ComputeOptions compute, long positions) throws IOException {
        if (draft == null) {
            return lookup ? new PromptLookup() : null;
        }
        if (lookup) {
            throw new IllegalArgumentException("--draft and --lookup are given; take one of them");
        }
        Path file = Models.resolve(draft);
        LocalModel small = compute.openDraft(file, model, positions);
        try {
            var drafter = new ModelDrafter(small.generator(), model.generator().tokenizer(), sampling);
            return new Drafter() {
                @Override
                public int[] draft(shoal.bridge.model.sampling.TokenHistory history, int most) {
                    return drafter.draft(history, most);
                }

                @Override
                public void close() {
                    drafter.close();
                    small.close();
                }
            };
        } catch (RuntimeException failure) {
            small.close();
            throw LocalModel.inFile(file, failure);
        }
    }
}
