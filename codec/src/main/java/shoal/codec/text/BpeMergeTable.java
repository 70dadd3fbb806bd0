package shoal.codec.text;

import java.util.Arrays;

/** A hash table of the rank and result of each BPE merge, with open addressing over at most half of the slots. The first of equal pairs counts. */
final class BpeMergeTable {
    private final long[] keys; // left above, right below; -1 is free
    private final int[] ranks;
    private final int[] results;
    private final int mask;

    BpeMergeTable(int pairs) {
        int slots = Integer.highestOneBit(Math.max(8, pairs)) * 4;
        keys = new long[slots];
        Arrays.fill(keys, -1);
        ranks = new int[slots];
        results = new int[slots];
        mask = slots - 1;
    }

    void add(int left, int right, int rank, int joined) {
        long key = (long) left << 32 | right;
        int slot = slot(key);
        if (keys[slot] != key) {
            keys[slot] = key;
            ranks[slot] = rank;
            results[slot] = joined;
        }
    }

    /** The slot of that pair, or -1. */
    int find(int left, int right) {
        long key = (long) left << 32 | right;
        int slot = slot(key);
        return keys[slot] == key ? slot : -1;
    }

    int rank(int slot) {
        return ranks[slot];
    }

    int joined(int slot) {
        return results[slot];
    }

    private int slot(long key) {
        long mixed = key * 0x9e3779b97f4a7c15L;
        int slot = (int) (mixed >>> 32) & mask;
        while (keys[slot] != -1 && keys[slot] != key) {
            slot = slot + 1 & mask;
        }
        return slot;
    }
}
