package shoal.core.models;

import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ModelName;
import shoal.codec.gguf.SplitSet;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Overlays;

/**
 * A model that the swarm has, loaded or not.
 *
 * @param file the name by which coordinators know it. No two models have the same, not even copies that share their weights
 * @param weights null where a coordinator finds them at a bootstrap, by {@code file}
 * @param projector null if it has none, or a coordinator finds it at a bootstrap
 * @param facts from its header; null while this machine does not know them
 * @param kept whether {@code up} has named it, so that it is loaded from the start and has no keep-alive
 * @param source as {@link ModelEntry#source}
 */
public record SwarmModel(
        String file,
        ModelPreset preset,
        @Nullable FileEntry weights,
        @Nullable FileEntry projector,

        @Nullable ModelFacts facts,
        Instant modified,
        boolean kept,
        String source,
        Overlays overlays)
        implements ModelName.Named {
    /** What its coordinators call it. A set of parts goes by its joined name. */
    public String servedFile() {
        return Objects.requireNonNullElse(SplitSet.joinedName(file), file);
    }

    @Override
    public String name() {
        return ModelList.nameOf(file, preset);
    }

    @Override
    public List<String> otherNames() {
        return Stream.concat(Stream.of(file, servedFile()), preset.names().stream())
                .toList();
    }
}
