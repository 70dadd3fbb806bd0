package shoal.verticles.hub;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.verticles.disk.AtomicFile;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * One repository in the cache of {@code huggingface_hub}: {@code blobs/HASH}, links to them in {@code snapshots/COMMIT/}, the
 * commit of each revision in {@code refs/}, and each commit's list in {@code trees/}. Every name appears by an atomic rename.
 */
final class HubRepositoryCache {
    static final String PARTIAL = ".shoal.incomplete";

    private static final int TREE_FORMAT = 1;

    private final Path root;
    private final Path locks;

    HubRepositoryCache(Path cache, HubAddress address) {
        root = cache.resolve(address.folderName());
        locks = cache.resolve(".locks").resolve(address.folderName());
    }

    Path snapshot(String commit) {
        return root.resolve("snapshots").resolve(commit);
    }

    private Path blob(HubFile file) {
        return root.resolve("blobs").resolve(file.hash());
    }

    /** Python locks by flock and Java by fcntl, which don't exclude each other, so the two share no partial file. */
    Path partial(HubFile file) {
        return root.resolve("blobs").resolve(file.hash() + PARTIAL);
    }

    Path lock(HubFile file) {
        return locks.resolve(file.hash() + ".shoal.lock");
    }

    /** The commit that a revision stood for at the last download, or null. */
    @Nullable String commit(String revision) throws IOException {
        Path ref = root.resolve("refs").resolve(revision);
        String commit = Files.isRegularFile(ref)
                ? Files.readString(ref, StandardCharsets.ISO_8859_1).strip()
                : revision;
        return HubFile.isGitId(commit) ? commit : null;
    }

    /** A commit's list, or null if the cache has no usable one. */
    @Nullable List<HubFile> files(String commit) throws IOException {
        if (!Files.isReadable(tree(commit))) {
            return null;
        }
        try {
            JsonNode tree = JsonMapper.shared().readTree(Files.readAllBytes(tree(commit)));
            if (tree.path("format_version").asInt(0) != TREE_FORMAT) {
                return null;
            }
            var files = new ArrayList<HubFile>();
            tree.path("files")
                    .forEachEntry((path, entry) -> files.add(new HubFile(
                            path,
                            entry.path("size").asLong(-1),
                            entry.path("blob_id").asString(""),
                            entry.path("lfs_sha256").asString(""),
                            entry.path("xet_hash").asString(""))));
            return files;
        } catch (JacksonException | MalformedException damaged) {
            return null;
        }
    }

    record Listed(String commit, HubFile file) {}

    /** The entry of a commit's list whose bytes lie at this real path, or null. */
    @Nullable Listed listing(Path realPath) throws IOException {
        for (String commit : ExternalModelFolders.names(root.resolve("snapshots"))) {
            for (HubFile file : Objects.requireNonNullElse(files(commit), List.<HubFile>of())) {
                Path link = snapshot(commit).resolve(file.path());
                if (Files.exists(link) && link.toRealPath().equals(realPath)) {
                    return new Listed(commit, file);
                }
            }
        }
        return null;
    }

    /** Records what the hub said, so that the next start need not ask. A read-only cache stays as it is. */
    void remember(String revision, String commit, List<HubFile> files) throws IOException {
        if (Files.isDirectory(root) && !Files.isWritable(root)) {
            return;
        }
        DiskSpaceCheck.writableAncestor(root);
        ObjectNode tree = JsonMapper.shared().createObjectNode().put("format_version", TREE_FORMAT);
        ObjectNode entries = tree.putObject("files");
        for (HubFile file : files) {
            ObjectNode entry =
                    entries.putObject(file.path()).put("size", file.size()).put("blob_id", file.gitId());
            if (!file.sha256().isEmpty()) {
                entry.put("lfs_sha256", file.sha256()).put("lfs_size", file.size());
            }
            if (!file.xetHash().isEmpty()) {
                entry.put("xet_hash", file.xetHash());
            }
        }
        write(tree(commit), tree.toString());
        Files.createDirectories(snapshot(commit)); // Python takes a ref without a snapshot for damage.
        if (!revision.equals(commit)) {
            write(root.resolve("refs").resolve(revision), commit);
        }
    }

    /** Links a file into its snapshot if any commit has brought its content. Returns whether it is in the snapshot now. */
    boolean linkIfCached(String commit, HubFile file) throws IOException {
        Path link = snapshot(commit).resolve(file.path());
        if (isWhole(link, file)) {
            return true;
        }
        if (!isWhole(blob(file), file)) {
            return false;
        }
        Path temporary = temporaryBeside(link);
        try {
            Files.createSymbolicLink(
                    temporary, Objects.requireNonNull(link.getParent()).relativize(blob(file)));
        } catch (FileSystemException | UnsupportedOperationException noLinks) {
            // Where links are not allowed, as on Windows or exFAT, the hub's client also keeps the file in the
            // snapshot.
            temporary = blob(file);
        }
        Files.move(temporary, link, StandardCopyOption.ATOMIC_MOVE);
        DownloadOwnership.markLink(Objects.requireNonNull(root.getParent()), link);
        return true;
    }

    /** Takes a partial file that has passed its check. */
    void publish(String commit, HubFile file) throws IOException {
        Files.move(partial(file), blob(file), StandardCopyOption.ATOMIC_MOVE);
        linkIfCached(commit, file);
    }

    private static boolean isWhole(Path path, HubFile file) throws IOException {
        return Files.isRegularFile(path) && Files.size(path) == file.size();
    }

    private Path tree(String commit) {
        return root.resolve("trees").resolve(commit + ".json");
    }

    private static void write(Path file, String text) throws IOException {
        Files.createDirectories(Objects.requireNonNull(file.getParent()));
        AtomicFile.write(file, text);
    }

    private static Path temporaryBeside(Path file) throws IOException {
        return Files.createDirectories(Objects.requireNonNull(file.getParent())).resolve("." + UUID.randomUUID());
    }
}
