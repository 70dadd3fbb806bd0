package shoal.core.prefix;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;

/** One hash for each whole page of a prompt. Each covers all tokens up to its page's end, so equal hashes mean equal prefixes. */
public record PageHashes(List<Hash256> hashes) {
    public static final int PAGE_POSITIONS = 16;
    public static final int MAX_PAGES = 1 << 16;
    public static final int MAX_POSITIONS = MAX_PAGES * PAGE_POSITIONS;

    public PageHashes {
        Bounds.requireRange("pages of a prefix", hashes.size(), 0, MAX_PAGES);
        hashes = List.copyOf(hashes);
    }

    /** The hashes of the whole pages among the first count tokens. */
    public static PageHashes of(int[] tokens, int count) {
        return of(tokens, count, "");
    }

    /** @param scope no hash equals one of another scope; empty for the common one */
    public static PageHashes of(int[] tokens, int count, String scope) {
        var hashes = new ArrayList<Hash256>();
        Hash256 before = scope.isEmpty() ? Hash256.ZERO : Hash256.sha256(scope.getBytes(StandardCharsets.UTF_8));
        for (int page = 0; page < Math.min(count / PAGE_POSITIONS, MAX_PAGES); page++) {
            var bytes = new ByteWriter().putHash(before);
            for (int i = 0; i < PAGE_POSITIONS; i++) {
                bytes.putInt(tokens[page * PAGE_POSITIONS + i]);
            }
            before = Hash256.sha256(bytes.asBuffer());
            hashes.add(before);
        }
        return new PageHashes(hashes);
    }

    public int positions() {
        return hashes.size() * PAGE_POSITIONS;
    }

    public PageHashes upTo(int positions) {
        return new PageHashes(hashes.subList(0, positions / PAGE_POSITIONS));
    }

    public PageHashes from(int position) {
        return new PageHashes(hashes.subList(position / PAGE_POSITIONS, hashes.size()));
    }

    /** How many first positions the two have in common. */
    public int common(PageHashes other) {
        int pages = 0;
        int most = Math.min(hashes.size(), other.hashes.size());
        while (pages < most && hashes.get(pages).equals(other.hashes.get(pages))) {
            pages++;
        }
        return pages * PAGE_POSITIONS;
    }
}
