package shoal.engine.expert;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ExpertPaging;
import shoal.bridge.kernel.LateExperts;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Bounds;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.core.expert.ExpertSlots;
import shoal.engine.expert.CachedExpert.State;

/**
 * A bounded cache of a stage's experts, with the threads that fill it. Experts that a token waits for load first, then
 * those predicted for the next layers, then pinned and announced ones. The cache owns its source, and must be closed
 * after the stage. It is thread-safe.
 */
public final class ExpertCache implements ExpertPaging, AutoCloseable {
    /** A disk or a network reaches its rate only with several reads under way. */
    private static final int LOADERS = 8;

    /** Prefetches leave the other loaders to the experts that tokens wait for. */
    private static final int MOST_PREFETCHING = 3;

    private static final Duration LAST_READ = Duration.ofSeconds(5);

    private final ExpertRegistry registry;
    private final ExpertSource source;
    private volatile long limitBytes;
    private final Arena arena = Arena.ofShared();
    private final Map<Long, SlotPool> pools = new HashMap<>();
    private final Map<Integer, CachedExpert[]> layers = new HashMap<>();
    private final SequenceUsage usage = new SequenceUsage();
    private final PrefetchPolicy policy = new PrefetchPolicy();
    private final List<Thread> loaders = new ArrayList<>();
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition work = lock.newCondition();
    private final Condition loaded = lock.newCondition();
    private final SequencedSet<CachedExpert> needed = new LinkedHashSet<>();
    private final SequencedSet<CachedExpert> guessed = new LinkedHashSet<>();
    private final SequencedSet<CachedExpert> announced = new LinkedHashSet<>();
    private final Map<CachedExpert, CompletableFuture<Boolean>> reads = new HashMap<>();
    private final ThreadLocal<@Nullable LateExperts> watchers = new ThreadLocal<>();
    private ExpertEvent.Listener listener = (_, _) -> {};
    private int prefetching;
    private boolean closed;
    private long hits;
    private long late;
    private long misses;
    private long prefetchHits;
    private long computedElsewhere;
    private final AtomicInteger signers = new AtomicInteger();
    private long loadedBytes;
    private long wastedBytes;
    private long waitNanos;

    /**
     * @param registry of the stage's layers
     * @throws IllegalArgumentException as {@link ExpertSlots#requireRoom}
     */
    public ExpertCache(ExpertRegistry registry, long limitBytes, ExpertSource source) {
        this.registry = registry;
        this.source = source;
        this.limitBytes = Math.min(limitBytes, registry.totalBytes());
        try {
            ExpertSlots.bySize(registry, limitBytes)
                    .forEach((size, slots) -> pools.put(size, new SlotPool(size, slots, arena)));
        } catch (RuntimeException failure) {
            arena.close();
            source.close();
            throw failure;
        }
        for (int layer : registry.layers()) {
            SlotPool pool = Objects.requireNonNull(pools.get(registry.expertBytes(layer)));
            var experts = new CachedExpert[registry.expertsPerLayer()];
            Arrays.setAll(experts, expert -> new CachedExpert(new ExpertId(layer, expert), pool));
            layers.put(layer, experts);
        }
        for (int i = 0; i < LOADERS; i++) {
            loaders.add(Thread.ofPlatform().daemon().name("expert-loader-" + i).start(this::load));
        }
    }

    public ExpertRegistry registry() {
        return registry;
    }

    public long limitBytes() {
        return limitBytes;
    }

    /** Sets another limit, at most the first one, since a node's stages share one. Experts that are in use leave later. */
    public void resize(long bytes) {
        locked(() -> {
            ExpertSlots.bySize(registry, bytes).forEach((size, slots) -> {
                SlotPool pool = Objects.requireNonNull(pools.get(size));
                pool.allow(slots);
                trim(pool);
            });
            limitBytes = Math.min(bytes, registry.totalBytes());
            work.signalAll();
            return true;
        });
    }

    private void trim(SlotPool pool) {
        for (ExpertId victim;
                pool.used() > pool.slots && (victim = pool.lru.victim(id -> isIdle(at(id)), true)) != null; ) {
            pool.discard(vacate(at(victim)));
            listener.on(ExpertEvent.EVICTED, victim);
        }
    }

    public SequenceUsage usage() {
        return usage;
    }

    /** Adds a listener. */
    public void listen(ExpertEvent.Listener told) {
        locked(() -> {
            ExpertEvent.Listener earlier = listener;
            return listener = (event, id) -> {
                earlier.on(event, id);
                told.on(event, id);
            };
        });
    }

    public ExpertCounts counts() {
        return locked(() -> new ExpertCounts(
                hits,
                late,
                misses,
                prefetchHits,
                computedElsewhere,
                loadedBytes,
                wastedBytes,
                waitNanos,
                pools.values().stream().mapToLong(SlotPool::usedBytes).sum(),
                limitBytes));
    }

    /** The experts that are in memory now, in order. */
    public List<ExpertId> resident() {
        return locked(() -> registry.all().stream()
                .filter(id -> at(id).state == State.READY)
                .toList());
    }

    /** Passes an expert to a reader if it is in memory. That does not count as a use. */
    public boolean readResident(ExpertId id, Consumer<ExpertBuffer> reader) {
        CachedExpert expert = at(id);
        if (!locked(() -> !closed && expert.state == State.READY && ++expert.holds > 0)) {
            return false;
        }
        try {
            reader.accept(Objects.requireNonNull(expert.buffer));
            return true;
        } finally {
            release(List.of(expert));
        }
    }

    /** Fetches these experts and keeps them, in place of those of the last call. One slot always stays for other experts. */
    public void pin(Collection<ExpertId> ids) {
        locked(() -> {
            layers.values().forEach(experts -> Arrays.stream(experts).forEach(expert -> expert.pinned = false));
            Map<SlotPool, Integer> taken = new HashMap<>();
            for (ExpertId id : ids) {
                CachedExpert expert = at(id);
                int place = taken.merge(expert.pool, 1, Integer::sum);
                expert.pinned = place < expert.pool.slots;
                if (place <= expert.pool.slots && expert.state == State.ABSENT) {
                    announced.add(expert);
                }
            }
            work.signalAll();
            return true;
        });
    }

    /**
     * Fetches experts that a prompt will probably need, the likeliest first, in place of those of the last call.
     * Experts of other layers are ignored. They take half of the slots at most, since running answers need the others.
     *
     * @return how many are not in memory yet
     */
    public int announce(List<ExpertId> ids) {
        return locked(() -> {
            announced.removeIf(expert -> !expert.pinned);
            Map<SlotPool, Integer> taken = new HashMap<>();
            int absent = 0;
            for (ExpertId id : ids) {
                if (registry.contains(id) && taken.merge(at(id).pool, 1, Integer::sum) <= announceable(at(id).pool)) {
                    absent += expect(at(id), announced) ? 1 : 0;
                }
            }
            work.signalAll();
            return absent;
        });
    }

    /** Free slots displace nothing, so they count on top. */
    private static long announceable(SlotPool pool) {
        return Math.max(pool.slots / 2, pool.slots - pool.usedBytes() / pool.expertBytes);
    }

    /** Waits until nothing is fetched or queued any more. */
    public void awaitIdle() {
        locked(() -> {
            while (!closed && (prefetching > 0 || !needed.isEmpty() || !guessed.isEmpty() || !announced.isEmpty())) {
                loaded.awaitUninterruptibly();
            }
            return true;
        });
    }

    @Override
    public void expect(int layer, int[] experts, float[] chances) {
        CachedExpert[] all = layer(layer);
        locked(() -> {
            guessed.removeIf(expert -> expert.id.layer() == layer);
            for (int i = 0; i < experts.length; i++) {
                CachedExpert expert = all[experts[i]];
                if (expert.state == State.ABSENT) {
                    expert.guessedWith = chances[i];
                }
                if (policy.pays(chances[i]) && expect(expert, guessed)) {
                    work.signal();
                }
            }
            return true;
        });
    }

    private static boolean expect(CachedExpert expert, Set<CachedExpert> queue) {
        if (expert.state == State.ABSENT) {
            return queue.add(expert);
        }
        expert.pool.lru.touch(expert.id);
        return false;
    }

    @Override
    public @Nullable CompletableFuture<float[]> computeElsewhere(
            int layer, int expert, int tokens, Supplier<float[]> inputs) {
        CachedExpert wanted = layer(layer)[expert];
        if (signers.get() > 0 || locked(() -> wanted.state != State.ABSENT)) {
            return null;
        }
        CompletableFuture<float[]> result = source.compute(wanted.id, tokens, inputs);
        if (result != null) {
            locked(() -> computedElsewhere++);
        }
        return result;
    }

    /**
     * Turns remote computation off, because this node signs its results and would be blamed for another node's error.
     */
    public void computeAllHere() {
        signers.incrementAndGet();
    }

    /** Takes back one call of {@link #computeAllHere}. Several pipelines may share this cache. */
    public void allowElsewhere() {
        signers.decrementAndGet();
    }

    /** Runs a batch on this thread, and reports its long waits to the watcher. */
    public void watching(@Nullable LateExperts watcher, Runnable batch) {
        watchers.set(watcher);
        try {
            batch.run();
        } finally {
            watchers.remove();
        }
    }

    @Override
    public @Nullable LateExperts watcher() {
        return watchers.get();
    }

    /** Completes, under the cache's lock, once no read of these experts is queued or under way. A read may have failed. */
    public CompletableFuture<?> whenRead(int layer, int[] experts) {
        CachedExpert[] all = layer(layer);
        return locked(() -> CompletableFuture.allOf(Arrays.stream(experts)
                .mapToObj(expert -> all[expert])
                .filter(expert -> expert.state == State.LOADING || needed.contains(expert))
                .map(expert -> reads.computeIfAbsent(expert, _ -> new CompletableFuture<>()))
                .toArray(CompletableFuture<?>[]::new)));
    }

    @Override
    public void chosen(SequenceMemory sequence, int layer, int expert) {
        usage.add(sequence, layer(layer)[expert].id);
    }

    @Override
    public Turn need(int layer, int[] experts) {
        CachedExpert[] all = layer(layer);
        var turn = new CacheTurn();
        locked(() -> {
            for (int expert : experts) {
                turn.awaited.add(all[expert]);
                need(all[expert]);
            }
            for (CachedExpert other : all) {
                if (other.guessedWith > 0) {
                    judge(other, false);
                    guessed.remove(other);
                    if (other.unproven) {
                        other.pool.lru.demote(other.id);
                    }
                }
            }
            return true;
        });
        return turn;
    }

    private void judge(CachedExpert expert, boolean right) {
        policy.judged(expert.guessedWith, right);
        expert.guessedWith = 0;
    }

    private void need(CachedExpert expert) {
        if (expert.guessedWith > 0) {
            judge(expert, true);
        }
        boolean foreseen = guessed.remove(expert) | announced.remove(expert);
        if (expert.state == State.READY) {
            hits++;
            prefetchHits += expert.unproven ? 1 : 0;
            listener.on(ExpertEvent.HIT, expert.id);
        } else if (foreseen || expert.unproven) {
            late++;
            listener.on(ExpertEvent.LATE, expert.id);
        } else {
            misses++;
            listener.on(ExpertEvent.MISS, expert.id);
        }
        expert.unproven = false;
        expert.holds++;
        expert.pool.lru.used(expert.id);
        if (expert.state == State.ABSENT) {
            expert.failure = null;
            needed.add(expert);
            work.signal();
        }
    }

    private final class CacheTurn implements Turn {
        private final List<CachedExpert> awaited = new ArrayList<>();
        private List<CachedExpert> given = List.of();

        @Override
        public List<CachedExpert> next(long patienceNanos) {
            release(given);
            given = List.of();
            given = locked(() -> await(patienceNanos));
            return given;
        }

        private List<CachedExpert> await(long patienceNanos) {
            long left = patienceNanos;
            while (true) {
                List<CachedExpert> ready = new ArrayList<>();
                for (CachedExpert expert : awaited) {
                    if (expert.state == State.READY) {
                        ready.add(expert);
                    } else if (expert.failure != null) {
                        throw new UncheckedIOException(expert.failure.getMessage(), expert.failure);
                    }
                }
                if (!ready.isEmpty() || awaited.isEmpty() || left <= 0) {
                    awaited.removeAll(ready);
                    return ready;
                }
                if (closed) {
                    throw new IllegalStateException(
                            "the stage was closed while it waited for " + awaited.getFirst().id);
                }
                left -= awaitLoad(left);
            }
        }

        @Override
        public int[] failed() {
            return locked(() -> awaited.stream()
                    .filter(expert -> expert.failure != null)
                    .mapToInt(CachedExpert::expert)
                    .toArray());
        }

        @Override
        public int[] awaited() {
            return awaited.stream().mapToInt(CachedExpert::expert).toArray();
        }

        @Override
        public void close() {
            release(given);
            release(awaited);
            given = List.of();
            awaited.clear();
        }
    }

    /** Returns how long it waited. */
    private long awaitLoad(long mostNanos) {
        long begun = System.nanoTime();
        try {
            loaded.awaitNanos(mostNanos);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("waiting for experts was interrupted", interrupted);
        }
        long waited = System.nanoTime() - begun;
        waitNanos += waited;
        return waited;
    }

    private void release(List<CachedExpert> experts) {
        if (!experts.isEmpty()) {
            locked(() -> {
                experts.forEach(expert -> expert.holds--);
                if (!needed.isEmpty()) {
                    work.signal();
                }
                if (closed) {
                    loaded.signalAll();
                }
                return true;
            });
        }
    }

    private void load() {
        for (Load next; (next = locked(this::awaitWork)) != null; ) {
            Load done = next;
            IOException failure = read(next.expert());
            locked(() -> finish(done, failure));
        }
    }

    private record Load(CachedExpert expert, boolean prefetch) {}

    private @Nullable IOException read(CachedExpert expert) {
        try {
            source.read(expert.id, Objects.requireNonNull(expert.buffer));
            return null;
        } catch (IOException failure) {
            return failure;
        } catch (RuntimeException failure) {
            return new IOException(expert.id + " did not come: " + failure.getMessage(), failure);
        }
    }

    private @Nullable Load awaitWork() {
        while (!closed) {
            Load next = nextLoad();
            if (next != null) {
                policy.began(System.nanoTime());
                if (!needed.isEmpty() || !guessed.isEmpty() || !announced.isEmpty()) {
                    work.signal();
                }
                return next;
            }
            loaded.signalAll();
            work.awaitUninterruptibly();
        }
        return null;
    }

    private @Nullable Load nextLoad() {
        for (CachedExpert expert : needed) {
            if (takeSlot(expert, true)) {
                needed.remove(expert);
                return new Load(expert, false);
            }
        }
        while (prefetching < MOST_PREFETCHING && !(guessed.isEmpty() && announced.isEmpty())) {
            boolean isGuess = !guessed.isEmpty();
            CachedExpert expert = (isGuess ? guessed : announced).removeFirst();
            if (expert.state == State.ABSENT
                    && !needed.contains(expert)
                    && (!isGuess || source.isWorthPrefetching(expert.id))
                    && takeSlot(expert, false)) {
                expert.unproven = !expert.pinned;

                prefetching++;
                return new Load(expert, true);
            }
        }
        return null;
    }

    private boolean takeSlot(CachedExpert expert, boolean isNeeded) {
        SlotPool pool = expert.pool;
        trim(pool);
        MemorySegment slot = pool.take();
        if (slot == null) {
            ExpertId victim = pool.lru.victim(id -> isIdle(at(id)) && !at(id).pinned, isNeeded || expert.pinned);
            if (victim == null && isNeeded && pool.lru.victim(id -> !at(id).pinned, true) == null) {
                victim = pool.lru.victim(id -> isIdle(at(id)), true); // The cache has shrunk to pinned experts alone.
            }

            if (victim == null) {
                return false;
            }
            wastedBytes += at(victim).unproven ? pool.expertBytes : 0;
            slot = vacate(at(victim));
            listener.on(ExpertEvent.EVICTED, victim);
        }
        expert.state = State.LOADING;
        expert.failure = null;
        expert.slot = slot;
        expert.buffer = new ExpertBuffer(slot, registry.ranges(expert.id));
        pool.lru.touch(expert.id);
        return true;
    }

    private static boolean isIdle(CachedExpert expert) {
        return expert.state == State.READY && expert.holds == 0;
    }

    private static MemorySegment vacate(CachedExpert expert) {
        MemorySegment slot = Objects.requireNonNull(expert.slot);
        expert.pool.lru.remove(expert.id);
        expert.state = State.ABSENT;
        expert.unproven = false;
        expert.slot = null;
        expert.buffer = null;
        return slot;
    }

    private boolean finish(Load load, @Nullable IOException failure) {
        CachedExpert expert = load.expert();
        prefetching -= load.prefetch() ? 1 : 0;
        policy.ended(System.nanoTime());
        if (failure == null) {
            expert.state = State.READY;
            loadedBytes += expert.pool.expertBytes;
            listener.on(load.prefetch() ? ExpertEvent.PREFETCHED : ExpertEvent.LOADED, expert.id);
        } else {
            expert.pool.giveBack(vacate(expert));
            expert.failure = failure;
        }
        CompletableFuture<Boolean> awaited = reads.remove(expert);
        if (awaited != null) {
            awaited.complete(true);
        }
        loaded.signalAll();
        return true;
    }

    private CachedExpert[] layer(int layer) {
        CachedExpert[] experts = layers.get(layer);
        if (experts == null) {
            throw new IllegalArgumentException("this stage has no experts of layer " + layer);
        }
        return experts;
    }

    private CachedExpert at(ExpertId id) {
        Bounds.requireRange("expert", id.expert(), 0, registry.expertsPerLayer() - 1);
        return layer(id.layer())[id.expert()];
    }

    private <T extends @Nullable Object> T locked(Supplier<T> action) {
        lock.lock();
        try {
            return action.get();
        } finally {
            lock.unlock();
        }
    }

    /** Waits for the reads and the readers that are under way, since they use the slots. */
    @Override
    public void close() {
        if (!locked(() -> {
            boolean first = !closed;
            closed = true;
            work.signalAll();
            loaded.signalAll();
            return first;
        })) {
            return;
        }
        source.close();
        try {
            for (Thread loader : loaders) {
                if (!loader.join(LAST_READ)) {
                    return; // That loader may still write, so the slots stay until the process ends.
                }
            }
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            return;
        }
        locked(() -> {
            while (layers.values().stream().flatMap(Arrays::stream).anyMatch(expert -> expert.holds > 0)) {
                loaded.awaitUninterruptibly();
            }
            return true;
        });
        arena.close();
    }
}
