package shoal.verticles.prefix;

import java.io.IOException;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.SequenceMemory;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefixChoice;
import shoal.core.prefix.StateKind;
import shoal.engine.generate.PromptSource;
import shoal.engine.model.Stage;
import shoal.engine.prefix.DamagedPrefixException;
import shoal.engine.prefix.SharedStage;

/** Gives a model in this process the longest prefix of each prompt that is on disk. */
public final class DiskPrefixSource implements PromptSource {
    private final PrefixStore shelf;
    private final Stage stage;
    private final Supplier<StateKind> kind;
    private final Consumer<String> warn;

    /** @param kind is asked only when a file has a prompt's first page, since it may hash the model */
    public DiskPrefixSource(PrefixStore shelf, Stage stage, Supplier<StateKind> kind, Consumer<String> warn) {
        this.shelf = shelf;
        this.stage = stage;
        this.kind = kind;
        this.warn = warn;
    }

    @Override
    public @Nullable SequenceMemory beginning(int[] prompt, int held, BooleanSupplier goesOn) {
        try {
            List<PrefixStore.Entry> entries = shelf.entries();
            PageHashes pages = PageHashes.of(prompt, entries.isEmpty() ? 0 : prompt.length - 1);
            if (entries.stream()
                    .allMatch(entry -> entry.header().pages().common(pages) <= (entry.isMade() ? held : 0))) {
                return null;
            }
            int length = PrefixChoice.longest(shelf.sources(kind.get(), pages), stage.range(), pages.positions());
            return length <= held ? null : shelf.load(kind.get(), pages.upTo(length), SharedStage.alone(stage));
        } catch (DamagedPrefixException dropped) {
            return null; // The shelf has told of it.
        } catch (IOException failure) {
            warn.accept("a kept prefix is not used: " + failure.getMessage());
            return null;
        }
    }
}
