package shoal.verticles.disk;

import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Explains the failures that come from a link to a disk which is not there. Blocking. */
public final class MissingDisk {
    private MissingDisk() {}

    /** A sentence with cause and remedy; null unless the way to this place leads through a link to nothing. */
    public static @Nullable String behind(Path place) {
        for (Path each = place.toAbsolutePath(); each != null && !Files.exists(each); each = each.getParent()) {
            try {
                return each + " is a link to " + Files.readSymbolicLink(each)
                        + ", which does not exist. Plug in or mount that disk, or remove the link.";
            } catch (IOException noLink) {
                // A folder above may be one.
            }
        }
        return null;
    }

    /** The same for the file that a failure names. The system says only that it exists already, or that it does not. */
    public static @Nullable String behind(Throwable failure) {
        try {
            return failure instanceof FileSystemException known && known.getFile() != null
                    ? behind(Path.of(known.getFile()))
                    : null;
        } catch (InvalidPathException noPath) {
            return null;
        }
    }
}
