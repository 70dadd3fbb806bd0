package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Sampling;
import shoal.core.draft.SiblingSize;
import shoal.engine.generate.DraftModels;
import shoal.engine.generate.ModelDrafter;
import shoal.engine.generate.SiblingDrafter;
import shoal.engine.model.ModelFile;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.ModelListRecord;
import shoal.verticles.store.GgufListing;

/** The draft model of a command that computes in its own process: a named one, or the smallest sibling at hand for which there is memory. */
final class LocalSibling implements SiblingDrafter {
    /**
     * Its first use takes a quarter of a second: its weights are mapped, it reads the text so far, and its code is cold. Waiting
     * so long after the first step keeps that to 3 % of an answer.
     */
    private static final long WAIT_NANOS = 8_000_000_000L;

    private static final int MOST_CANDIDATES = 8;

    private final Environment environment;
    private final LocalModel large;
    private final FoundModel file;
    private final ComputeOptions compute;
    private final long positions;
    private @Nullable LocalModel small;
    private @Nullable ModelDrafter drafter;
    private @Nullable Long firstAskedNanos;
    private boolean hasSearched;

    LocalSibling(Environment environment, LocalModel large, FoundModel file, ComputeOptions compute, long positions) {
        this.environment = environment;
        this.large = large;
        this.file = file;
        this.compute = compute;
        this.positions = positions;
    }

    void open(Path named) throws IOException {
        open(named, false);
    }

    private void open(Path path, boolean onCpu) throws IOException {
        LocalModel opened = compute.openDraft(path, large, positions, onCpu);
        try {
            drafter = new ModelDrafter(opened.generator(), large.generator().tokenizer(), Sampling.GREEDY);
            small = opened;
        } catch (RuntimeException failure) {
            opened.close();
            throw LocalModel.inFile(path, failure);
        }
    }

    @Override
    public @Nullable ModelDrafter model() {
        if (!SiblingSize.isSmallEnough(0, large.header().dataEnd())) {
            return drafter; // So small a model has a draft model only for trying it out.
        }
        firstAskedNanos = Objects.requireNonNullElseGet(firstAskedNanos, System::nanoTime);
        if (System.nanoTime() - firstAskedNanos < WAIT_NANOS) {
            return null;
        }
        if (drafter == null && !hasSearched) {
            hasSearched = true;
            for (Path candidate : candidates()) {
                if (opens(candidate)) {
                    break;
                }
            }
        }
        return drafter;
    }

    /** The files beside the model, and those that were pulled on this machine. */
    private List<Path> candidates() {
        Path store = environment.defaultStore().root();
        return Stream.concat(
                        Stream.ofNullable(file.path().toAbsolutePath().getParent()),
                        Stream.of(store, store.resolve("up"), store.resolve("join"))
                                .map(ModelListRecord::pulledLinks))
                .flatMap(folder -> GgufListing.flat(folder).files().entrySet().stream())
                .filter(each -> SiblingSize.isSmallEnough(
                        each.getValue().size(), large.header().dataEnd()))
                .sorted(Comparator.comparingLong(each -> each.getValue().size()))
                .limit(MOST_CANDIDATES)
                .map(Map.Entry::getKey)
                .toList();
    }

    private boolean opens(Path candidate) {
        try (ModelFile other = ModelFile.open(candidate)) {
            // The file may be the small first part of a large set.
            if (SiblingSize.isSmallEnough(other.sizeBytes(), large.header().dataEnd())
                    && DraftModels.speaks(other.header(), large.generator().tokenizer())
                    && compute.hasRoomForSibling(large, other.header())) {
                open(candidate, true);
            }
            return drafter != null;
        } catch (IOException | RuntimeException unusable) {
            return false; // Nobody has asked for this file, so its faults are no news.
        }
    }

    @Override
    public void close() {
        if (drafter != null) {
            drafter.close();
        }
        if (small != null) {
            small.close();
        }
    }
}
