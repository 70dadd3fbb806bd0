package shoal.verticles.hub;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A folder on this machine, with the files in it and in its direct subfolders. Nothing is ever written to it. */
record LocalModelFolder(
        Path root, String label, String modelName, String cacheName, boolean isMutable, Collection<String> paths)
        implements ModelFileSource {
    private static final int MAX_ENTRIES = 100_000;
    private static final int SNAPSHOT_DEPTH = 8;

    /** The folder that {@code hf download} prints. Its model is named after the repository, not the commit. */
    private static final Pattern SNAPSHOT = Pattern.compile("/models--[^/]+--([^/]+)/snapshots/[^/]+$");

    static LocalModelFolder of(Path folder) throws IOException {
        Path real = folder.toRealPath();
        Matcher snapshot = SNAPSHOT.matcher(real.toString().replace('\\', '/'));
        String name = snapshot.find() ? snapshot.group(1) : Objects.toString(real.getFileName(), "model");
        return new LocalModelFolder(
                folder,
                folder.toString(),
                name,
                "folder--" + name + "--" + ConversionCache.shortHash(real.toString()),
                true,
                list(folder, 1));
    }

    /** Whatever a snapshot holds. Some clients of the hub cache no list of a commit's files. */
    static LocalModelFolder ofSnapshot(Path folder, HubAddress address) throws IOException {
        return new LocalModelFolder(
                folder,
                "the cached copy of " + address.repository(),
                address.modelName(),
                address.folderName(),
                false,
                list(folder, SNAPSHOT_DEPTH));
    }

    private static List<String> list(Path folder, int depth) throws IOException {
        var paths = new ArrayList<String>();
        try (DirectoryStream<Path> entries = Files.newDirectoryStream(folder, "[!.]*")) {
            for (Path entry : entries) {
                String name = String.valueOf(entry.getFileName());
                if (Files.isRegularFile(entry)) {
                    paths.add(name);
                } else if (depth > 0 && Files.isDirectory(entry) && Files.isReadable(entry)) {
                    list(entry, depth - 1).forEach(path -> paths.add(name + "/" + path));
                }
                if (paths.size() > MAX_ENTRIES) {
                    throw new IOException(
                            folder + " has more than " + MAX_ENTRIES + " files. Put the model in a folder of its own.");
                }
            }
        }
        return paths.stream().sorted().toList();
    }

    @Override
    public long size(String path) throws IOException {
        return Files.size(root.resolve(path));
    }

    @Override
    public String version(String path) throws IOException {
        Path file = root.resolve(path);
        if (!isMutable && Files.isSymbolicLink(file)) { // A blob is named by the hash that the hub lists.
            return String.valueOf(Files.readSymbolicLink(file).getFileName());
        }
        return Files.size(file) + " " + Files.getLastModifiedTime(file) + " " + file.toRealPath();
    }

    @Override
    public void fetch(List<String> wanted, DiskSpaceCheck later) throws IOException {
        later.require(label);
    }
}
