package shoal.verticles.disk;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;

/** Gives a file a second name without copying it. Blocking. */
public final class FileLink {
    private static final String REMEDY =
            ". Pass --store with a new folder on the model's drive, or on Windows turn on Developer Mode. A store on exFAT can have no links.";

    private FileLink() {}

    public static void make(Path link, Path target) throws IOException {
        if (Files.exists(link) && Files.isSameFile(link, target)) {
            return;
        }
        if (Files.isSymbolicLink(link) && !Files.exists(link)) {
            Files.delete(link); // Its file has moved.
        }
        if (!makeSymbolic(link, target)) {
            try {
                Files.createLink(link, target); // Windows allows these to every user.
            } catch (IOException | UnsupportedOperationException noLinks) {
                throw new IOException("cannot make " + link + " a link to " + target + REMEDY, noLinks);
            }
        }
    }

    /**
     * Fails as {@link #make} would, before a download that is then to be linked.
     *
     * @param links the folder of the link
     * @param files an existing folder on the disk of the file
     */
    public static void requirePossible(Path links, Path files) throws IOException {
        Path link = Files.createDirectories(links).resolve("." + UUID.randomUUID());
        try {
            if (!makeSymbolic(link, files)) {
                Path target = Files.createTempFile(files, ".shoal", "");
                try {
                    Files.createLink(link, target);
                } catch (IOException | UnsupportedOperationException noLinks) {
                    throw new IOException(
                            "cannot make a link in " + links + " to a file in " + files + REMEDY, noLinks);
                } finally {
                    Files.delete(target);
                }
            }
        } finally {
            Files.deleteIfExists(link);
        }
    }

    private static boolean makeSymbolic(Path link, Path target) {
        try {
            return Files.isSymbolicLink(
                    Files.createSymbolicLink(link, target)); // Wine reports success, and makes none.
        } catch (IOException | UnsupportedOperationException notAllowed) {
            return false;
        }
    }
}
