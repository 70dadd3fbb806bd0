package shoal.verticles.hub;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.engine.convert.ModelConverter;
import shoal.engine.make.FileType;

/**
 * The folder of a source that a name points to.
 *
 * @param prefix empty for the source's root, else a path that ends with a slash
 */
record ModelSubfolder(ModelFileSource source, String prefix) {
    /** @param path a folder, a file that stands for its folder, or nothing for the root */
    static ModelSubfolder at(ModelFileSource source, String path) {
        if (path.isEmpty() || source.paths().contains(path)) {
            return new ModelSubfolder(source, path.substring(0, path.lastIndexOf('/') + 1));
        }
        var folder = new ModelSubfolder(source, path + "/");
        if (folder.paths().isEmpty()) {
            var there = new GgufFileSelector(source.paths());
            throw new MalformedException(source.label() + " has no file or folder '" + path + "'. "
                    + (there.isEmpty()
                            ? "Check the address."
                            : "Name one of these behind a colon: " + there.tags() + "."));
        }
        return folder;
    }

    Path location() {
        return source.root().resolve(prefix);
    }

    /** Its files and those of its subfolders, relative to it. */
    List<String> paths() {
        return source.paths().stream()
                .filter(path -> path.startsWith(prefix))
                .map(path -> path.substring(prefix.length()))
                .toList();
    }

    /** The files directly in it, and those of subfolders that the converter reads. */
    List<String> names() {
        return paths().stream().filter(ModelConverter::mayRead).toList();
    }

    /** Whether it holds a whole model in safetensors, which a LoRA adapter is not. */
    boolean isCheckpoint() {
        List<String> names = names();
        return names.contains("config.json")
                && names.stream().anyMatch(name -> name.endsWith(".safetensors") && !name.startsWith("adapter_"));
    }

    /** Downloads these files. It refuses before any download if one of them does not exist. */
    void fetch(List<String> wanted, DiskSpaceCheck later) throws IOException {
        source.fetch(inSource(wanted), later);
    }

    /** The source's paths of these files, all of which must exist. */
    List<String> inSource(List<String> wanted) {
        var there = new HashSet<>(paths());
        for (String path : wanted) {
            if (!there.contains(path)) {
                throw new MalformedException(source.label() + " lacks " + prefix + path
                        + ", a part of the model. Use a complete copy or another quantisation.");
            }
        }
        return wanted.stream().map(path -> prefix + path).toList();
    }

    /**
     * Downloads what the converter reads. The small files come first, so that a model that cannot be converted is
     * refused before its weights travel.
     *
     * @param output the folder that the converted file will be written to
     * @param begunBytes how much of that file is there already
     */
    void fetchCheckpoint(@Nullable FileType type, Path output, long begunBytes) throws IOException {
        List<String> weights = weightFiles();
        long bytes = 0;
        for (String name : weights) {
            bytes += source.size(prefix + name);
        }
        fetch(weights, new DiskSpaceCheck().add(output, ModelConverter.estimateBytes(bytes, type) - begunBytes));
    }

    /** Downloads the small files, which name the safetensors that are needed. */
    List<String> weightFiles() throws IOException {
        fetch(descriptionFiles(ModelConverter.VERSION), new DiskSpaceCheck());
        try {
            return ModelConverter.weightFiles(location(), names());
        } catch (MalformedException refusal) {
            throw labelled(refusal);
        }
    }

    /** Whether there are safetensors that need no download. */
    boolean hasWeightsHere() {
        return names().stream()
                .anyMatch(name ->
                        name.endsWith(".safetensors") && Files.exists(location().resolve(name)));
    }

    void tellOfAdapter(ResolveListener listener) {
        if (isCheckpoint() && ModelConverter.adapterNote(names()) instanceof String note) {
            listener.note(source.label() + ": " + note);
        }
    }

    /** @param version of the converter */
    List<String> descriptionFiles(int version) {
        try {
            return ModelConverter.descriptionFiles(names(), version);
        } catch (MalformedException refusal) {
            throw labelled(refusal);
        }
    }

    /** The converter's refusal, under the name that the user gave. */
    MalformedException labelled(MalformedException refusal) {
        return new MalformedException(source.label() + ": " + refusal.getMessage(), refusal);
    }
}
