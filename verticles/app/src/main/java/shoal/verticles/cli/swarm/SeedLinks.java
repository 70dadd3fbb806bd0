package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.SplitSet;
import shoal.codec.text.Tokenizers;
import shoal.engine.arch.Architectures;
import shoal.engine.model.ModelFile;
import shoal.engine.vision.ProjectorNames;
import shoal.verticles.config.ProfileException;
import shoal.verticles.disk.BusyFiles;
import shoal.verticles.disk.FileLink;
import shoal.verticles.machine.DownloadingModel;
import shoal.verticles.membership.ModelListRecord;
import shoal.verticles.store.GgufListing;

/**
 * A seed directory that holds links to some models and nothing else, so that their neighbours on disk are neither hashed nor offered.
 *
 * @param names of the models' files in it
 * @param projectors the name of a model's projector in it, by the model's name
 * @param arriving those of the models that are linked only when they are whole
 * @param lock keeps a second process from replacing the links
 */
record SeedLinks(
        Path folder,
        List<String> names,
        Map<String, String> projectors,
        List<DownloadingModel> arriving,
        FileChannel lock)
        implements AutoCloseable {

    private static final String NOTES = "arriving";

    /** Has an empty file for each hard link, which nothing else tells from a file that was put into the folder. */
    private static final String HARD_LINKS = "hard-links";

    static SeedLinks create(Path store, List<Path> models, Map<Path, Path> projectorFiles) throws IOException {
        return create(store, models, projectorFiles, Map.of());
    }

    /** Refuses a file that is no model that Shoal can run. @param arriving by their sparse files, which are among the models */
    static SeedLinks create(
            Path store, List<Path> models, Map<Path, Path> projectorFiles, Map<Path, DownloadingModel> arriving)
            throws IOException {
        var links = new LinkedHashMap<String, Path>();
        var names = new ArrayList<String>();
        var projectors = new HashMap<String, String>();
        var distinct = new HashSet<Path>();
        for (Path model : models) {
            DownloadingModel coming = arriving.get(model);
            String name = coming != null ? coming.name() : model.getFileName().toString();
            String seeded = seededName(name);
            if (!wasChecked(place(store, seeded), model)) {
                try (ModelFile file = ModelFile.open(model)) {
                    Architectures.config(file.header());
                    Tokenizers.of(file.header());
                }
            }
            if (names.contains(seeded) || links.containsKey(seeded)) {
                throw new ProfileException("two models are called " + seeded + ". Name one only, or rename a file.");
            }
            if (!distinct.add(model.toRealPath())) {
                throw new ProfileException(name + " is the same file as another of the models. Name it once.");
            }
            names.add(seeded);
            if (coming == null) {
                links.put(seeded, model);
            }
            Path projector = projectorFiles.get(model);
            if (projector != null) {
                projectors.put(seeded, ProjectorNames.forModel(seeded));
                links.put(ProjectorNames.forModel(seeded), projector);
            }
            if (SplitSet.joinedName(name) != null) {
                SplitSet.fileNames(name).forEach(part -> links.put(part, model.resolveSibling(part)));
            }
        }
        Path folder = Files.createDirectories(ModelListRecord.namedLinks(store)).toAbsolutePath();
        FileChannel lock = tryLock(store);
        if (lock == null) {
            throw new ProfileException("another shoal up uses " + store
                    + ". shoal pull adds a model to it. For a second swarm, pass --store DIR and --port N.");
        }
        try {
            replace(folder, links);
            note(store.resolve(NOTES), arriving.values());
            return new SeedLinks(folder, names, projectors, List.copyOf(arriving.values()), lock);
        } catch (IOException | RuntimeException failure) {
            lock.close();
            throw failure;
        }
    }

    /** Whether an earlier start has linked this very file, which has not changed since. */
    static boolean wasChecked(Path link, Path model) throws IOException {
        return Files.isSymbolicLink(link)
                && Files.exists(link)
                && Files.exists(model)
                && Files.isSameFile(link, model)
                && Files.getLastModifiedTime(link, LinkOption.NOFOLLOW_LINKS)
                                .compareTo(Files.getLastModifiedTime(model))
                        > 0;
    }

    /** Keeps any {@code up} off the store until the channel is closed. Returns null if one has it. */
    static @Nullable FileChannel tryLock(Path store) throws IOException {
        FileChannel lock =
                FileChannel.open(store.resolve("up.lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        boolean taken = false;
        try {
            taken = lock.tryLock() != null;
            return taken ? lock : null;
        } finally {
            if (!taken) {
                lock.close();
            }
        }
    }

    /** Where a model of the last start is linked, if it was whole. */
    static Path place(Path store, String name) {
        return ModelListRecord.namedLinks(store).resolve(name);
    }

    /** The magnet link of a model that was still arriving at the end of the last start, or null. */
    static @Nullable String unfinished(Path store, String name) throws IOException {
        Path note = store.resolve(NOTES).resolve(name);
        return Files.isRegularFile(note) ? Files.readString(note) : null;
    }

    static String seededName(String name) {
        return GgufListing.isGgufName(name) ? name : name + ".gguf";
    }

    private static void note(Path notes, Collection<DownloadingModel> arriving) throws IOException {
        try (DirectoryStream<Path> stale = Files.newDirectoryStream(Files.createDirectories(notes))) {
            for (Path note : stale) {
                Files.delete(note);
            }
        }
        for (DownloadingModel file : arriving) {
            Files.writeString(notes.resolve(file.name()), file.link().toMagnet());
        }
    }

    /** Links a model that has become whole, so that it is seeded under its name. */
    void arrived(DownloadingModel model, Path file) {
        try {
            link(folder, model.name(), file.toRealPath());
            Files.deleteIfExists(folder.resolveSibling(NOTES).resolve(model.name()));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure.getMessage(), failure);
        }
    }

    /** The size of all files in the folder, and of those that arrive. Call it before they have. */
    long bytes() throws IOException {
        long sum = arriving.stream().mapToLong(DownloadingModel::size).sum();
        try (DirectoryStream<Path> links = Files.newDirectoryStream(folder, file -> !BusyFiles.isDeleted(file))) {
            for (Path link : links) {
                sum += Files.size(link);
            }
        }
        return sum;
    }

    private static void replace(Path folder, Map<String, Path> links) throws IOException {
        for (Map.Entry<String, Path> link : links.entrySet()) {
            link.setValue(link.getValue().toRealPath());
        }
        BusyFiles.reclaim(folder);
        try (DirectoryStream<Path> all = Files.newDirectoryStream(folder.toRealPath())) {
            for (Path link : all) {
                Path note = folder.resolveSibling(HARD_LINKS).resolve(String.valueOf(link.getFileName()));
                // A start that resumes names a hard link itself as its model.
                if (Files.isSymbolicLink(link) || (Files.exists(note) && !links.containsValue(link))) {
                    BusyFiles.delete(link);
                    Files.deleteIfExists(note);
                }
            }
        }
        for (Map.Entry<String, Path> link : links.entrySet()) {
            link(folder, link.getKey(), link.getValue());
        }
    }

    private static void link(Path folder, String name, Path target) throws IOException {
        Path link = folder.resolve(name);
        boolean isNew = !Files.exists(link);
        FileLink.make(link, target);
        if (isNew && !Files.isSymbolicLink(link)) {
            Files.writeString(
                    Files.createDirectories(folder.resolveSibling(HARD_LINKS)).resolve(name), "");
        }
    }

    @Override
    public void close() throws IOException {
        lock.close();
    }
}
