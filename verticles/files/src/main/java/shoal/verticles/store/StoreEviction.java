package shoal.verticles.store;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import shoal.codec.base.ByteSize;
import shoal.codec.base.Hash256;

/** Chooses the files that go when there is no room for another: those used longest ago, never one that is pinned, in use, its user's or spared. */
final class StoreEviction {
    private StoreEviction() {}

    /**
     * @param own the files that count against the quota, those in use with what they will hold
     * @param coming the file that needs room; what is here of it counts and stays
     * @param quota in bytes; 0 for no bound
     * @param spared why the {@link EvictionGuard} has refused each of these files
     * @throws IOException if what may go is not enough, with the numbers; nothing is to go then
     */
    static List<StoreEntry> choose(
            Collection<StoreEntry> own,
            StoreSidecarFiles notes,
            long quota,
            Hash256 coming,
            long wantedBytes,
            String name,
            Map<Hash256, String> spared)
            throws IOException {
        if (quota == 0 || wantedBytes == 0) {
            return List.of();
        }
        long held = 0;
        var candidates = new ArrayList<StoreEntry>();
        for (StoreEntry entry : own) {
            Hash256 root = entry.root();
            held += entry.heldBytes() + (root.equals(coming) ? 0 : entry.comingBytes(notes));
            if (!root.equals(coming) && !spared.containsKey(root) && mayGo(entry, notes)) {
                candidates.add(entry);
            }
        }
        candidates.sort(Comparator.comparing((StoreEntry entry) -> notes.lastUse(entry.root()))
                .thenComparing(StoreEntry::root));
        long freeable = candidates.stream().mapToLong(StoreEntry::heldBytes).sum();
        if (held - freeable + wantedBytes > quota && !spared.isEmpty()) {
            throw new IOException(String.format(
                    Locale.ROOT,
                    "%s needs %s, and the disk's limit of %s leaves %s. %s Or raise the limit: shoal config set disk SIZE",
                    name,
                    ByteSize.text(wantedBytes),
                    ByteSize.text(quota),
                    ByteSize.text(Math.max(0, quota - held + freeable)),
                    spared.values().iterator().next()));
        }
        if (held - freeable + wantedBytes > quota) {
            throw new IOException(String.format(
                    Locale.ROOT,
                    "%s needs %s, store.quotaBytes is %s, and %s of that is pinned, in use or not written by Shoal. "
                            + "Raise the quota, or unpin or move something (shoal ls shows what).",
                    name,
                    ByteSize.text(wantedBytes),
                    ByteSize.text(quota),
                    ByteSize.text(held - freeable)));
        }
        var going = new ArrayList<StoreEntry>();
        for (StoreEntry entry : candidates) {
            if (held + wantedBytes <= quota) {
                break;
            }
            held -= entry.heldBytes();
            going.add(entry);
        }
        return going;
    }

    static boolean mayGo(StoreEntry entry, StoreSidecarFiles notes) {
        return entry.map != null ? !notes.isNeeded(entry.root()) : notes.mayEvict(entry.path, entry.root());
    }
}
