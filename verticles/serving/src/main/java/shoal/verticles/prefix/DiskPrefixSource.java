package shoal.verticles.prefix;

import java.io.IOException;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.generate.PromptSource;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.model.Stage;
import shoal.bridge.prefix.DamagedPrefixException;
import shoal.bridge.prefix.SharedStage;
import shoal.codec.prefix.PageHashes;
import shoal.codec.prefix.PrefixChoice;
import shoal.codec.prefix.StateKind;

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
