package shoal.verticles.coordinator.model;

import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.command.CommandException;
import shoal.codec.gguf.SplitSet;
import shoal.codec.wire.FileEntry;
import shoal.engine.vision.ProjectorNames;
import shoal.verticles.store.GgufListing;

/** Picks the model that {@code coordinator.model} means among the files that a bootstrap seeds. */
public final class ModelFileSelector {
    private final List<FileEntry> files;
    private final List<FileEntry> named;

    /**
     * @param wanted a name or a hash, null for the only model; the name of a split set's part stands for the joined file
     * @throws CommandException for the hash of a part, which says nothing about the rest of the model
     */
    ModelFileSelector(List<FileEntry> files, @Nullable String wanted) {
        for (FileEntry file : files) {
            String joined = SplitSet.joinedName(file.name());
            if (joined != null && hasHash(file, wanted)) {
                throw new CommandException("coordinator.model is the hash of one part, " + file.name()
                        + ". Give the name or the hash of " + joined + ".");
            }
        }
        this.files = files;
        named = files.stream()
                .filter(file -> wanted == null || isCalled(file, wanted))
                .toList();
    }

    /**
     * The vocabulary file, else the unsplit model, else null.
     *
     * @throws CommandException if there are several
     */
    @Nullable FileEntry file() {
        List<FileEntry> found =
                named.stream().filter(file -> isVocabulary(file.name())).toList();
        if (found.isEmpty()) {
            Set<String> joined = named.stream()
                    .map(file -> SplitSet.joinedName(file.name()))
                    .filter(Objects::nonNull)
                    .collect(Collectors.toSet());
            found = Stream.concat(named.stream(), files.stream().filter(file -> joined.contains(file.name())))
                    .filter(file -> mayBeWholeModel(file.name()))
                    .distinct()
                    .toList();
        }
        if (found.size() > 1) {
            boolean namesakes = found.stream().map(FileEntry::name).distinct().count() < found.size();
            throw new CommandException("the bootstrap seeds several models: "
                    + found.stream()
                            .map(file -> namesakes
                                    ? file.name() + " (" + file.infoHash().toHex() + ")"
                                    : file.name())
                            .collect(Collectors.joining(", "))
                    + ". Name one with coordinator.model" + (namesakes ? ", by its hash." : "."));
        }
        return found.isEmpty() ? null : found.getFirst();
    }

    /** Why there is no {@link #file} although parts of the model are seeded; null if none are. */
    @Nullable String unjoinedSet() {
        for (FileEntry part : named) {
            String joined = SplitSet.joinedName(part.name());
            if (joined != null) {
                var missing = new TreeSet<>(SplitSet.fileNames(part.name()));
                files.forEach(file -> missing.remove(file.name()));
                return missing.isEmpty()
                        ? "the bootstrap does not seed the parts of " + joined
                                + " as one model yet; its log tells whether it is still hashing them."
                        : "the bootstrap lacks " + missing.getFirst()
                                + (missing.size() > 1 ? " and " + (missing.size() - 1) + " more" : "")
                                + ". Put the whole set into one folder of its seed directory.";
            }
        }
        return null;
    }

    public static boolean isVocabulary(String name) {
        return name.toLowerCase(Locale.ROOT).endsWith("vocabulary.gguf");
    }

    public static boolean mayBeWholeModel(String name) {
        return GgufListing.isGgufName(name)
                && !isVocabulary(name)
                && !ProjectorNames.isProjector(name)
                && !name.matches("(?i).*shard-\\d+\\.gguf")
                && SplitSet.joinedName(name) == null;
    }

    private static boolean hasHash(FileEntry file, @Nullable String hash) {
        return file.infoHash().toHex().equals(hash) || file.piecesRoot().toHex().equals(hash);
    }

    static boolean isCalled(FileEntry file, String wanted) {
        String joined = SplitSet.joinedName(file.name());
        return hasHash(file, wanted) || isCalled(file.name(), wanted) || joined != null && isCalled(joined, wanted);
    }

    private static boolean isCalled(String name, String wanted) {
        return name.startsWith(wanted) && name.substring(wanted.length()).matches("(?i)((-vocabulary)?\\.gguf)?");
    }
}
