package shoal.verticles.cli.model;

import java.io.IOException;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.engine.generate.Drafter;
import shoal.engine.generate.PromptLookup;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;

/** The options of speculative decoding. */
final class DraftOptions {
    @Option(
            names = "--draft",
            paramLabel = "MODEL",
            description =
                    "A smaller model with the same vocabulary, which drafts after the first 8 s; else one is looked for. The text stays the same.")
    private @Nullable String draft;

    @Option(names = "--lookup", description = "Draft without a second model.")
    private boolean lookup;

    @Option(names = "--no-draft", description = "Compute one token in each step, without speculative decoding.")
    private boolean none;

    private final Environment environment;

    DraftOptions(Environment environment) {
        this.environment = environment;
    }

    /** Whether the user has named a source, and so wants to hear how it did. */
    boolean isNamed() {
        return draft != null || lookup;
    }

    /** Refuses options that contradict each other. */
    void check() {
        if (lookup && draft != null) {
            throw new IllegalArgumentException("--draft and --lookup are given; take one of them");
        }
        if (none && isNamed()) {
            throw new IllegalArgumentException(
                    "--no-draft and " + (lookup ? "--lookup" : "--draft") + " are given; take one of them");
        }
    }

    /** A drafter that owns what it opens, for so many positions. */
    Drafter open(LocalModel model, FoundModel file, ComputeOptions compute, long positions) throws IOException {
        check();
        if (lookup) {
            return new PromptLookup();
        }
        // Wrong tokens would read experts from the disk, and evict those that the answer needs.
        if (none || draft == null && model.expertCounts() != null) {
            return (_, _) -> new int[0];
        }
        var sibling = new LocalSibling(environment, model, file, compute, positions);
        if (draft != null) {
            sibling.open(Models.resolve(draft, environment));
        }
        return sibling;
    }
}
