package shoal.verticles.disk;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/** The one folder of a node's store that holds conversations' KV caches, also while they are written or fetched. Blocking. */
public final class KvCacheFolder {
    public static final String NAME = "kept";

    /** The ending of a finished file. */
    public static final String KEPT = ".kept";

    private static final Pattern TEMPORARY = Pattern.compile(".*\\.(shoal-loan|unfinished)|\\p{XDigit}{64}\\..*");

    private KvCacheFolder() {}

    /** Creates the folder if need be, and closes it to other accounts. */
    public static Path create(Path folder) throws IOException {
        return restrict(Files.createDirectories(folder), "rwx------");
    }

    /** Keeps a file private also in a copy of the folder. */
    public static void restrict(Path file) throws IOException {
        restrict(file, "rw-------");
    }

    private static Path restrict(Path path, String mode) throws IOException {
        Set<PosixFilePermission> wanted = PosixFilePermissions.fromString(mode);
        return path.getFileSystem().supportedFileAttributeViews().contains("posix")
                        && !wanted.containsAll(Files.getPosixFilePermissions(path))
                ? Files.setPosixFilePermissions(path, wanted)
                : path;
    }

    /** Deletes the finished files that a test accepts. */
    public static void deleteKept(Path folder, Predicate<String> names) throws IOException {
        delete(folder, name -> name.endsWith(KEPT) && names.test(name));
    }

    /** Deletes the files that were being written, lent or fetched. */
    public static void deleteTemporary(Path folder) throws IOException {
        delete(folder, TEMPORARY.asMatchPredicate());
    }

    private static void delete(Path folder, Predicate<String> names) throws IOException {
        if (Files.isDirectory(folder)) {
            try (DirectoryStream<Path> files =
                    Files.newDirectoryStream(folder, file -> names.test(String.valueOf(file.getFileName())))) {
                for (Path file : files) {
                    BusyFiles.delete(file);
                }
            }
            BusyFiles.reclaim(folder);
        }
    }
}
