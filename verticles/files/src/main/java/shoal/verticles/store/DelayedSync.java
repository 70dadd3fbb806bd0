package shoal.verticles.store;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Forces completed files to disk in the background, and only then records them as complete. */
final class DelayedSync {
    /** A completed file is forced to disk after this delay, or when the store closes. */
    private static final long SETTLE_MILLIS = 2_000;

    private final FileHashCache known;

    DelayedSync(FileHashCache known) {
        this.known = known;
    }

    void begin(StoreEntry entry) {
        entry.settling = true;
        Thread.ofPlatform().daemon().name("store-settle").start(() -> settleLater(entry));
    }

    private void settleLater(StoreEntry entry) {
        try {
            Thread.sleep(SETTLE_MILLIS);
            forceToDisk(entry);
        } catch (IOException unproven) {
            // The file is not recorded, so the next start hashes it.
        } catch (InterruptedException ended) {
            Thread.currentThread().interrupt();
        }
    }

    /** Forces a file to disk, unless it was moved or changed since. A concurrent caller waits until that is done. */
    void forceToDisk(StoreEntry entry) throws IOException {
        synchronized (entry.settlement) {
            FileFingerprint whole;
            Path path;
            synchronized (entry) {
                whole = entry.fingerprint;
                path = entry.path;
                if (!entry.settling || entry.closed || whole == null) {
                    return;
                }
                entry.settling = false;
            }
            if (Files.exists(path) && FileFingerprint.of(path).equals(whole)) {
                StoreFileMover.force(path, true);
                entry.uncache(entry.view().verified());
                StoreFileMover.syncDirectory(StoreFileMover.directoryOf(path));
                known.remember(entry.metainfo, path, whole);
            }
        }
    }
}
