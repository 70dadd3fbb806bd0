package shoal.core.tracker;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/** A map that draws random values in a time that does not grow with its size. */
final class SampledMap<K, V> {
    private static final class Slot<V> {
        final V value;
        int index;

        Slot(V value, int index) {
            this.value = value;
            this.index = index;
        }
    }

    private final Map<K, Slot<V>> byKey = new HashMap<>();
    private final List<Slot<V>> slots = new ArrayList<>();

    int size() {
        return slots.size();
    }

    @Nullable V get(K key) {
        Slot<V> slot = byKey.get(key);
        return slot == null ? null : slot.value;
    }

    void put(K key, V value) {
        remove(key);
        slots.add(new Slot<>(value, slots.size()));
        byKey.put(key, slots.getLast());
    }

    void remove(K key) {
        Slot<V> slot = byKey.remove(key);
        if (slot != null) {
            swap(slot.index, slots.size() - 1);
            slots.removeLast();
        }
    }

    List<V> values() {
        return slots.stream().map(slot -> slot.value).toList();
    }

    /** Up to count different values that fit. It gives up after a bounded number that do not. */
    List<V> sample(int count, Predicate<V> fits, RandomGenerator random) {
        var drawn = new ArrayList<V>();
        for (int i = 0; i < Math.min(slots.size(), 4 * count + 16) && drawn.size() < count; i++) {
            swap(i, random.nextInt(i, slots.size()));
            if (fits.test(slots.get(i).value)) {
                drawn.add(slots.get(i).value);
            }
        }
        return drawn;
    }

    private void swap(int one, int other) {
        slots.set(one, slots.set(other, slots.get(one)));
        slots.get(one).index = one;
        slots.get(other).index = other;
    }
}
