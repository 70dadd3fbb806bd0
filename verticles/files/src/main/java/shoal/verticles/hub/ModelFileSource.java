package shoal.verticles.hub;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The files that a model is chosen from: a local folder, or one commit of a repository. Paths are relative, with slashes. */
interface ModelFileSource {
    /** What a caller does with the place that a name points to. Path and tag are as in {@link HubAddress}. */
    interface Use<T> {
        T of(ModelFileSource source, String path, String tag) throws IOException;
    }

    /** What messages call it. */
    String label();

    /** What a file that is converted from it is called. */
    String modelName();

    /** The folder of its conversions, within the cache of all. */
    String cacheName();

    /** Whether its files change in place, so that an earlier conversion can never be asked for again. */
    boolean isMutable();

    /** Where its files are after {@link #fetch}. */
    Path root();

    Collection<String> paths();

    long size(String path) throws IOException;

    /** A text that changes when the file's content does. */
    String version(String path) throws IOException;

    /**
     * Makes sure that the files are there.
     *
     * @param later disk space that the caller needs next; it is checked together with the downloads, before they start
     */
    void fetch(List<String> paths, DiskSpaceCheck later) throws IOException;

    /** The first of a model's parts, if they would have to be downloaded and another program has them all; else null. */
    default @Nullable Path elsewhere(List<String> parts) throws IOException {
        return null;
    }

    /** Exactly these bytes of a file, which is not fetched for it. */
    default byte[] read(String path, long first, int count) throws IOException {
        try (var file = new RandomAccessFile(root().resolve(path).toFile(), "r")) {
            var bytes = new byte[count];
            file.seek(first);
            file.readFully(bytes);
            return bytes;
        }
    }

    /** How the hub offers these files; nothing for a local folder. */
    default List<ModelPreview.Download> downloads(List<String> paths) throws IOException {
        return List.of();
    }
}
