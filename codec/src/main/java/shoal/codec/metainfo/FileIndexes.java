package shoal.codec.metainfo;

import java.util.AbstractSet;
import java.util.BitSet;
import java.util.Iterator;
import java.util.Set;
import java.util.StringJoiner;
import org.jspecify.annotations.Nullable;

/** An immutable set of indexes, one bit each, since a range of a few characters in a link may name 100,000 files. */
final class FileIndexes extends AbstractSet<Integer> {
    private final BitSet bits;

    /** @param bits belong to the set from now on */
    FileIndexes(BitSet bits) {
        this.bits = bits;
    }

    static Set<Integer> copyOf(Set<Integer> indexes) {
        return indexes instanceof FileIndexes ? indexes : Set.copyOf(indexes);
    }

    /** The value of {@code so=} (BEP 53), with a range for more than two neighbours. */
    static String text(Set<Integer> indexes) {
        BitSet bits = indexes instanceof FileIndexes own
                ? own.bits
                : indexes.stream().collect(BitSet::new, BitSet::set, BitSet::or);
        var text = new StringJoiner(",");
        for (int first = bits.nextSetBit(0); first >= 0; ) {
            int end = bits.nextClearBit(first);
            int last = end - first > 2 ? end - 1 : first;
            text.add(last == first ? String.valueOf(first) : first + "-" + last);
            first = bits.nextSetBit(last + 1);
        }
        return text.toString();
    }

    @Override
    public boolean contains(@Nullable Object value) {
        return value instanceof Integer index && index >= 0 && bits.get(index);
    }

    @Override
    public Iterator<Integer> iterator() {
        return bits.stream().iterator();
    }

    @Override
    public int size() {
        return bits.cardinality();
    }
}
