package shoal.codec.text;

import java.util.HashMap;
import java.util.Map;
import java.util.PriorityQueue;
import shoal.codec.base.MalformedException;

/** The merges of a byte-pair vocabulary. Pieces are numbered: its tokens first, and above them what only merges speak of. */
final class BpeMerges {
    private final Vocabulary vocabulary;
    private final Map<String, Integer> extraPieces = new HashMap<>();
    private final BpeMergeTable merges;

    BpeMerges(Vocabulary vocabulary, String[] mergeLines) {
        this.vocabulary = vocabulary;
        merges = new BpeMergeTable(mergeLines.length);
        for (int rank = 0; rank < mergeLines.length; rank++) {
            String line = mergeLines[rank];
            int space = line.indexOf(' ', 1);
            if (space < 0) {
                throw new MalformedException("tokenizer.ggml.merges has no space between two pieces in line " + rank
                        + ", which is '" + line + "'");
            }
            String left = line.substring(0, space);
            String right = line.substring(space + 1);
            merges.add(piece(left), piece(right), rank, piece(left + right));
        }
    }

    /** Numbers a new piece, so only a tokenizer's constructor may call it. */
    int piece(String text) {
        Integer id = vocabulary.id(text);
        return id != null ? id : extraPieces.computeIfAbsent(text, _ -> vocabulary.size() + extraPieces.size());
    }

    /** A piece that is not known gets a number that no merge has. */
    int find(String text) {
        Integer id = vocabulary.id(text);
        return id != null ? id : extraPieces.getOrDefault(text, Integer.MAX_VALUE);
    }

    /** Joins neighbours in place, by rank and leftmost first. Returns for each piece that is left the index of the next, or -1. */
    int[] join(int[] pieces) {
        int count = pieces.length;
        int[] previous = new int[count];
        int[] next = new int[count];
        for (int i = 0; i < count; i++) {
            previous[i] = i - 1;
            next[i] = i + 1 < count ? i + 1 : -1;
        }
        // Each entry has the rank in its high bits and the left piece's index in its low bits, so the smallest merges
        // next. An entry is stale if that rank has changed.
        PriorityQueue<Long> pairs = new PriorityQueue<>();
        for (int i = 0; i + 1 < count; i++) {
            offer(pairs, pieces, i, i + 1);
        }
        for (Long pair = pairs.poll(); pair != null; pair = pairs.poll()) {
            int left = (int) (long) pair;
            int right = next[left];
            if (pieces[left] < 0 || right < 0) {
                continue;
            }
            int slot = merges.find(pieces[left], pieces[right]);
            if (slot < 0 || merges.rank(slot) != (int) (pair >>> 32)) {
                continue;
            }
            pieces[left] = merges.joined(slot);
            pieces[right] = -1;
            next[left] = next[right];
            if (next[left] >= 0) {
                previous[next[left]] = left;
            }
            offer(pairs, pieces, previous[left], left);
            offer(pairs, pieces, left, next[left]);
        }
        return next;
    }

    private void offer(PriorityQueue<Long> pairs, int[] pieces, int left, int right) {
        if (left >= 0 && right >= 0) {
            int slot = merges.find(pieces[left], pieces[right]);
            if (slot >= 0) {
                pairs.add((long) merges.rank(slot) << 32 | left);
            }
        }
    }
}
