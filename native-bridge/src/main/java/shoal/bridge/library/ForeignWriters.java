package shoal.bridge.library;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Finds out whether an account other than this user's and the system's could change a file, and so have its code run by this user. */
public final class ForeignWriters {
    /** What a file or folder is to the code in question. */
    enum Part {
        /** The file, or its folder, in which a loader looks for the libraries that it needs. */
        CODE,
        /** A folder further up. Others may add to it, as long as they cannot replace what is there. */
        ABOVE
    }

    private ForeignWriters() {}

    /** Says who else can change this file or a folder above it, with all links resolved; null if nobody can. */
    public static @Nullable String of(Path file) {
        return walk(file, 2);
    }

    /** The same for a file that this process would create in this folder under a new name, and that needs no library beside it. */
    public static @Nullable String ofNewFileIn(Path folder) {
        return walk(folder, 0);
    }

    private static @Nullable String walk(Path start, int codeLevels) {
        try {
            int level = 0;
            for (Path place = start.toRealPath(); place != null; place = place.getParent()) {
                Part part = level++ < codeLevels ? Part.CODE : Part.ABOVE;
                String fault = Windows.IS_HERE ? WindowsRights.fault(place, part) : UnixRights.fault(place, part);
                if (fault != null) {
                    return place + " " + fault;
                }
            }
            return null;
        } catch (IOException | UnsupportedOperationException unknown) {
            return start + (Files.exists(start) ? " does not tell who may write it" : " is missing");
        }
    }
}
