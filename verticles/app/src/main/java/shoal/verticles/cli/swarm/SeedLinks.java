package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import shoal.bridge.model.ModelFile;
import shoal.bridge.model.arch.Architectures;
import shoal.bridge.model.text.Tokenizers;
import shoal.bridge.vision.ProjectorNames;
import shoal.codec.gguf.SplitSet;
import shoal.verticles.config.ProfileException;
import shoal.verticles.store.GgufListing;

/**
 * A seed directory that holds links to some models and nothing else, so that their neighbours on disk are neither hashed nor offered.
 *
 * @param names of the models' files in it
 * @param projectors the name of a model's projector in it, by the model's name
 * @param lock keeps a second process from replacing the links
 */
record SeedLinks(Path folder, List<String> names, Map<String, String> projectors, FileChannel lock)
        implements AutoCloseable {
    private static final String FOLDER = "model-links";

    /** Refuses a file that is no model that Shoal can run. */
    static SeedLinks create(Path store, List<Path> models, Map<Path, Path> projectorFiles) throws IOException {
        var links = new LinkedHashMap<String, Path>();
        var names = new ArrayList<String>();
        var projectors = new HashMap<String, String>();
        var distinct = new HashSet<Path>();
        for (Path model : models) {
            try (ModelFile file = ModelFile.open(model)) {
                Architectures.config(file.header());
                Tokenizers.of(file.header());
            }
            String name = model.getFileName().toString();
            String seeded = GgufListing.isGgufName(name) ? name : name + ".gguf";
            if (links.put(seeded, model) != null) {
                throw new ProfileException("two models are called " + seeded + ". Name one only, or rename a file.");
            }
            if (!distinct.add(model.toRealPath())) {
                throw new ProfileException(name + " is the same file as another of the models. Name it once.");
            }
            names.add(seeded);
            Path projector = projectorFiles.get(model);
            if (projector != null) {
                projectors.put(seeded, ProjectorNames.forModel(seeded));
                links.put(ProjectorNames.forModel(seeded), projector);
            }
            if (SplitSet.joinedName(name) != null) {
                SplitSet.fileNames(name).forEach(part -> links.put(part, model.resolveSibling(part)));
            }
        }
        Path folder = Files.createDirectories(store.resolve(FOLDER)).toAbsolutePath();
        FileChannel lock =
                FileChannel.open(store.resolve("up.lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        try {
            if (lock.tryLock() == null) {
                throw new ProfileException("another shoal up uses " + store
                        + ". Name all models in one command, or pass --store DIR and --port N.");
            }
            replace(folder, links);
            return new SeedLinks(folder, names, projectors, lock);
        } catch (IOException | RuntimeException failure) {
            lock.close();
            throw failure;
        }
    }

    /** Takes the models of the last start, whose links are still there. */
    static SeedLinks again(Path store, List<String> names) throws IOException {
        if (names.isEmpty()) {
            throw new ProfileException("no swarm has run in " + store + " yet. Name a model: shoal up MODEL");
        }
        var models = new ArrayList<Path>();
        var projectors = new HashMap<Path, Path>();
        for (String name : names) {
            Path link = store.resolve(FOLDER).resolve(name);
            if (!Files.exists(link)) {
                throw new ProfileException(
                        "the swarm's model " + name + " was moved or deleted. Name it again: shoal up MODEL");
            }
            models.add(link);
            Path projector = link.resolveSibling(ProjectorNames.forModel(name));
            if (Files.exists(projector)) {
                projectors.put(link, projector);
            }
        }
        return create(store, models, projectors);
    }

    /** The size of all files in the folder. */
    long bytes() throws IOException {
        long sum = 0;
        try (DirectoryStream<Path> links = Files.newDirectoryStream(folder)) {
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
        try (DirectoryStream<Path> stale = Files.newDirectoryStream(folder, Files::isSymbolicLink)) {
            for (Path link : stale) {
                Files.delete(link);
            }
        }
        for (Map.Entry<String, Path> link : links.entrySet()) {
            link(folder.resolve(link.getKey()), link.getValue());
        }
    }

    private static void link(Path link, Path target) throws IOException {
        if (Files.exists(link) && Files.isSameFile(link, target)) {
            return;
        }
        try {
            Files.createSymbolicLink(link, target);
        } catch (IOException | UnsupportedOperationException noSymbolicLinks) {
            try {
                Files.createLink(link, target); // Windows allows these to every user.
            } catch (IOException | UnsupportedOperationException noLinks) {
                throw new IOException(
                        "cannot make " + link + " a link to " + target
                                + ". Pass --store with a new folder on the model's drive.",
                        noLinks);
            }
        }
    }

    @Override
    public void close() throws IOException {
        lock.close();
    }
}
