package shoal.core.scheduling;

import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.core.prefix.KvTransferPlanner;

/**
 * Tracks the sequences that hold KV pages in the stages: running ones, and finished ones that form the prefix cache. It
 * admits waiting sequences as pages become free. When pages run out, it evicts cached sequences, then optional
 * snapshots, and then preempts the youngest sequence. Those of a user with many requests are also preempted to admit another user.
 */
final class AdmittedSequences {
    /** A sequence is admitted only if it can grow by this many positions. */
    private static final int GROWTH = 64;

    private final int maxActive;
    private final int maxKept;
    final FairWaitingQueue queue = new FairWaitingQueue();
    final KvPagePool pool = new KvPagePool();
    final PendingKvLoads connector = new PendingKvLoads(this);
    private final PrefixIndex index = new PrefixIndex();

    /** The running sequences, in order of admission. */
    private final List<Sequence> active = new ArrayList<>();

    /** Finished sequences that still have work in flight, or that another sequence is about to fork. */
    private final LinkedHashSet<Sequence> ending = new LinkedHashSet<>();

    private final PrefixCache kept = new PrefixCache();
    private final List<Long> released = new ArrayList<>();
    private long reused;

    /** The waiting sequence for which another is being preempted. */
    private @Nullable Sequence awaitsRoom;

    AdmittedSequences(int maxActive, int maxKept) {
        this.maxActive = maxActive;
        this.maxKept = maxKept;
    }

    /** Returns the running sequences in order of admission. The caller must not change the list. */
    List<Sequence> active() {
        return active;
    }

    /** How many running sequences only wait for the pages of another. */
    int followers() {
        int count = 0;
        for (Sequence sequence : active) {
            count += sequence.leader == null ? 0 : 1;
        }
        return count;
    }

    int kept() {
        return kept.size();
    }

    /** Positions that needed no computing, since another sequence had them. */
    long reusedPositions() {
        return reused;
    }

    /** Admits the waiting sequences that fit. */
    void admit() {
        requeueFollowers();
        if (isOvercommitted()) {
            return;
        }
        awaitsRoom = null;
        for (Sequence next = queue.peek(); next != null && !isOvercommitted(); next = queue.peek()) {
            if (active.size() >= maxActive) {
                if (displaceFor(next)) {
                    continue;
                }
                return;
            }
            PrefixIndex.Match match = index.find(next, pool.hasStates());
            int common = pool.hasStates() ? index.commonPrefix(next) : 0;
            int cached = match == null ? 0 : match.positions();
            InFlightPrefix leader = InFlightPrefix.of(next, cached, this);
            Sequence parent = match == null || leader != null ? null : match.parent();
            int shared = (leader == null ? cached : leader.positions()) / KvPagePool.PAGE_POSITIONS;
            int growth = Math.min(GROWTH, next.request.maxTokens() - next.generated());
            int needed = Math.clamp(
                            pool.capacity(), KvPagePool.pagesOf(next.size()), KvPagePool.pagesOf(next.size() + growth))
                    - shared;
            if (!makeRoom(needed, leastStates(), parent) && !fitsInPlaceOf(parent, shared, needed)) {
                if (displaceFor(next)) {
                    continue;
                }
                if (!active.isEmpty() || !ending.isEmpty() || parent == null) {
                    return;
                }
                parent = null; // Nothing else runs, so the shared pages must go too.
                if (!makeRoom(KvPagePool.pagesOf(next.size()), leastStates(), null)) {
                    return;
                }
            }
            queue.begin(next);
            pool.charge(next, leastStates());
            if (leader != null) {
                next.leader = leader;
                pool.share(leader.sequence().pages, shared, next.pages);
                leader.sequence().snapshots.await(leader.positions());
            } else if (parent != null) {
                begin(next, parent, cached);
                if (pool.free() < needed) {
                    retire(parent);
                }
            }
            pool.grow(next.pages, next.size());
            aimSnapshots(next, common);
            next.active = true;
            active.add(next);
            if (leader == null) {
                connector.consider(next);
            }
        }
    }

    private void aimSnapshots(Sequence sequence, int common) {
        if (pool.hasStates()) {
            sequence.snapshots.aim(
                    sequence.toArray(),
                    sequence.request.promptSize(),
                    sequence.request.endTokens(),
                    sequence.computed,
                    common);
        }
    }

    /** Returns the followers that have nothing more to wait for to the head of the queue, in their order. */
    private void requeueFollowers() {
        for (Sequence sequence : active) {
            sequence.putBack |= sequence.leader != null && !sequence.leader.isAtWork();
        }
        for (int i = active.size() - 1; i >= 0; i--) {
            if (active.get(i).leader != null) {
                settle(active.get(i));
            }
        }
    }

    /** Gives a sequence pages of its own for those of its parent. Returns false if they do not fit. */
    boolean unshare(Sequence sequence) {
        if (!(sequence.parent instanceof Sequence parent)) {
            return true;
        }
        List<KvPagePool.Page> first = sequence.pages.subList(0, KvPagePool.pagesOf(sequence.computed));
        if (!makeRoom(KvPagePool.shared(first), 0, parent) && kept.contains(parent) && parent.children == 1) {
            retire(parent);
        }
        if (pool.free() < KvPagePool.shared(first)) {
            return false;
        }
        pool.unshare(first);
        if (parent.pages.isEmpty()) { // The stages have no room for both.
            startAt(sequence, 0);
        }
        return true;
    }

    /** The stages hold these positions of a sequence that has not begun. */
    void restored(Sequence sequence, int positions) {
        startAt(sequence, positions);
        index.note(sequence);
    }

    private void startAt(Sequence sequence, int positions) {
        detach(sequence);
        reused += positions - sequence.cached;
        sequence.cached = positions;
        sequence.computed = positions;
        sequence.dispatched = positions;
        if (pool.hasStates()) {
            sequence.snapshots.hold(positions == 0 ? List.of() : List.of(positions));
            sequence.listedSnapshots = 1;
            aimSnapshots(sequence, index.commonPrefix(sequence));
        }
    }

    void releaseUnlessHeld(long session) {
        if (Stream.of(active, ending, kept.all())
                .flatMap(Collection::stream)
                .noneMatch(sequence -> sequence.id() == session && sequence.leader == null)) {
            released.add(session);
        }
    }

    /** Preempts a sequence that gives way to a waiting one, unless those that stay leave no room anyway. */
    private boolean displaceFor(Sequence next) {
        Sequence victim = queue.isNew(next) ? youngest(each -> queue.givesWay(each, next)) : null;
        if (victim == null) {
            return false;
        }
        long staying = active.stream()
                .filter(each -> !queue.crowds(each.user, next.user))
                .flatMap(each -> each.pages.stream())
                .distinct()
                .count();
        if (staying + KvPagePool.pagesOf(next.size()) - cachedFor(next) / KvPagePool.PAGE_POSITIONS > pool.capacity()) {
            return false;
        }
        victim.putBack = true;
        settle(victim);
        awaitsRoom = victim.active ? next : null;
        requeueFollowers();
        return true;
    }

    /** The waiting sequence for which a preempted one's micro-batches must come back, or null. */
    @Nullable Sequence awaitsRoom() {
        return awaitsRoom;
    }

    int cachedFor(Sequence wanted) {
        PrefixIndex.Match match = index.find(wanted, pool.hasStates());
        return match == null ? 0 : match.positions();
    }

    private int leastStates() {
        return pool.hasStates() ? SnapshotPlan.LEAST_STATES : 0;
    }

    /** How many of the wanted snapshots fit. Kept sequences make room if they cost less to compute again than this one. */
    int roomForSnapshots(Sequence sequence, int wanted) {
        int count = wanted;
        while (count > SnapshotPlan.RESERVED && pool.freeWith(1 + count - sequence.states) < 0) {
            if (!evict(null, sequence.pages.size())) {
                count--;
            }
        }
        return count;
    }

    /** Whether the pages suffice once a kept parent gives up those after the common prefix. */
    private boolean fitsInPlaceOf(@Nullable Sequence parent, int shared, int needed) {
        return parent != null
                && kept.contains(parent)
                && parent.children == 0
                && pool.freeWith(leastStates() - parent.states) + KvPagePool.unshared(parent.pages, shared) >= needed;
    }

    /** Its pages count as free at once. The stages drop them when the child's first part, which forks it, is back. */
    private void retire(Sequence parent) {
        kept.remove(parent);
        index.forget(parent);
        pool.release(parent.pages);
        pool.charge(parent, 0);
        ending.add(parent);
    }

    private void begin(Sequence child, Sequence parent, int positions) {
        pool.share(parent.pages, positions / KvPagePool.PAGE_POSITIONS, child.pages);
        child.parent = parent;
        parent.children++;
        child.computed = positions;
        child.dispatched = positions;
        child.cached = positions;
        child.snapshots.hold(parent.snapshots.upTo(positions));
        child.scores.copyFrom(parent.scores, positions);
        child.sizing.inherit(parent.sizing);
        reused += positions;
        if (kept.remove(parent)) {
            kept.add(parent); // It is now the most recently used.
        }
    }

    private boolean isOvercommitted() {
        for (Sequence sequence : active) {
            if (sequence.putBack) {
                return true;
            }
        }
        return false;
    }

    /** Evicts cached sequences and optional snapshots until this many more pages and states fit. */
    private boolean makeRoom(int pages, int states, @Nullable Sequence spared) {
        while (pool.freeWith(states) < pages) {
            if (!evict(spared)) {
                return shedSnapshots(pages, states);
            }
        }
        return true;
    }

    /** Their room counts as free at once. The stages drop them with each sequence's next slice. */
    private boolean shedSnapshots(int pages, int states) {
        int optional = active.stream()
                .mapToInt(sequence -> sequence.states - leastStates())
                .sum();
        if (pool.freeWith(states - optional) < pages) {
            return false;
        }
        for (int i = active.size() - 1; pool.freeWith(states) < pages; i--) {
            pool.charge(active.get(i), leastStates());
        }
        return true;
    }

    private boolean evict(@Nullable Sequence spared) {
        return evict(spared, Integer.MAX_VALUE);
    }

    private boolean evict(@Nullable Sequence spared, int mostPages) {
        Sequence victim = kept.evict(spared, mostPages);
        if (victim != null) {
            release(victim);
        }
        return victim != null;
    }

    /**
     * Makes room for one more token.
     *
     * @return false if the sequence must wait for others, or was preempted itself
     */
    boolean grow(Sequence sequence) {
        int more = KvPagePool.pagesOf(sequence.size()) - sequence.pages.size();
        if (more <= 0) {
            return true;
        }
        if (makeRoom(more, 0, null) && pool.grow(sequence.pages, sequence.size())) {
            return true;
        }
        if (!isOvercommitted()) {
            putBackYoungest();
        }
        return !sequence.putBack && sequence.active && pool.grow(sequence.pages, sequence.size());
    }

    /** Evicts and preempts after the stages' capacity has dropped. */
    void shrink() {
        for (Sequence sequence : List.copyOf(active)) {
            if (sequence.pages.size() > pool.capacity()) {
                sequence.putBack = true;
                settle(sequence);
            }
        }
        for (int i = active.size(); i > 1 && !makeRoom(0, 0, null); i--) {
            putBackYoungest();
        }
    }

    private void putBackYoungest() {
        if (youngest(_ -> true) instanceof Sequence youngest) {
            Sequence victim = Objects.requireNonNullElse(youngest(each -> queue.givesWay(each, youngest)), youngest);
            if (victim != youngest
                    && active.stream().noneMatch(each -> each != victim && each.user.equals(victim.user))) {
                victim.passedOver++;
            }
            victim.putBack = true;
            settle(victim);
        }
    }

    /** The last admitted of these that can be preempted now. */
    private @Nullable Sequence youngest(Predicate<Sequence> which) {
        for (Sequence sequence : active.reversed()) {
            if (sequence.children == 0 && !sequence.over && which.test(sequence)) {
                return sequence;
            }
        }
        return null;
    }

    /** Does the cleanup that had to wait for micro-batches in flight. */
    void settle(Sequence sequence) {
        if (sequence.inFlight > 0 || sequence.children > 0) {
            return;
        }
        if (sequence.over) {
            if (ending.remove(sequence)) {
                keepOrRelease(sequence);
            }
        } else if (sequence.putBack) {
            active.remove(sequence);
            sequence.active = false;
            sequence.putBack = false;
            awaitsRoom = null;
            release(sequence);
            sequence.forget();
            queue.putBack(sequence);
        }
    }

    /** Nothing more is to be computed. */
    void end(Sequence sequence) {
        sequence.over = true;
        if (!sequence.active) {
            queue.remove(sequence);
            return;
        }
        sequence.active = false;
        awaitsRoom = sequence.putBack ? null : awaitsRoom;
        sequence.putBack = false;
        active.remove(sequence);
        queue.ended(sequence);
        detach(sequence);
        ending.add(sequence);
        settle(sequence);
    }

    private void keepOrRelease(Sequence sequence) {
        boolean resumable = !pool.hasStates() || sequence.snapshots.resumePoint(sequence.computed) > 0;
        if (!sequence.whole
                || sequence.isForgotten
                || !resumable
                || !index.has(sequence)
                || !sequence.isRefilled()
                || maxKept == 0) {
            release(sequence);
            return;
        }
        // A cancelled prompt has reserved pages that it never filled.
        pool.release(sequence.pages.subList(KvPagePool.pagesOf(sequence.computed), sequence.pages.size()));
        pool.charge(sequence, pool.hasStates() ? 1 + sequence.listedSnapshots : 0);
        sequence.scores.trim();
        kept.add(sequence);
        if (kept.size() > maxKept && !evict(sequence)) {
            evict(null);
        }
    }

    private void release(Sequence sequence) {
        detach(sequence);
        index.forget(sequence);
        pool.release(sequence.pages);
        pool.charge(sequence, 0);
        if (sequence.leader == null) { // The stages know nothing of a follower.
            released.add(sequence.id());
        }
    }

    /** Releases the parent, once the child has forked from it or never will. */
    void detach(Sequence child) {
        Sequence parent = child.parent;
        if (parent != null) {
            child.parent = null;
            parent.children--;
            settle(parent);
        }
    }

    /** Notes that more of the sequence is computed. */
    void computed(Sequence sequence) {
        if (!sequence.over || sequence.whole) {
            index.note(sequence);
        }
    }

    /** The stages have been given the sequence's pages up to here, and the state there. */
    void skip(Sequence sequence, int to) {
        sequence.computed = to;
        sequence.dispatched = to;
        if (pool.hasStates()) {
            SnapshotPlan plan = sequence.snapshots;
            List<Integer> wanted = Stream.concat(
                            Stream.of(to), plan.landmarks().stream().filter(plan::has))
                    .distinct()
                    .toList();
            plan.hold(wanted.subList(0, roomForSnapshots(sequence, wanted.size())));
            sequence.listedSnapshots = plan.upTo(to).size();
            pool.charge(sequence, 1 + Math.max(SnapshotPlan.RESERVED, sequence.listedSnapshots));
        }
        computed(sequence);
    }

    void makeRoom(int pages) {
        makeRoom(pages, leastStates(), null);
    }

    Scheduler.@Nullable Divergence divergence(Sequence wanted) {
        return index.divergence(wanted);
    }

    /** Restarts the sequence from position 0, in its own pages. A long one is admitted again, since its beginning may be had elsewhere. */
    void recompute(Sequence sequence) {
        if (!sequence.active) {
            return; // It was preempted meanwhile.
        }
        detach(sequence);
        index.forget(sequence);
        pool.release(sequence.pages);
        sequence.forget();
        if (sequence.size() > KvTransferPlanner.LEAST_GAIN || !pool.grow(sequence.pages, sequence.size())) {
            sequence.putBack = true;
            settle(sequence);
        }
    }

    /** Handles the loss of the pipeline: nothing is in flight any more, and the prefix cache is gone. */
    void interrupt() {
        for (Sequence sequence : List.copyOf(active).reversed()) {
            sequence.inFlight = 0;
            sequence.asideUntilNanos = 0;
            sequence.setBack = false;
            sequence.yields = false;
            sequence.lastChunk = null;
            sequence.ahead.interrupt();
            if (sequence.parent != null || sequence.awaited != null && sequence.isRefilled()) {
                recompute(sequence);
            }
            sequence.awaited = null;
            if (pool.hasStates()) {
                sequence.rewind();
            }
            sequence.dispatched = sequence.computed;
            sequence.told = false;
        }
        for (Sequence sequence : List.copyOf(ending)) {
            sequence.inFlight = 0;
            sequence.whole = false;
            settle(sequence);
        }
        for (Sequence sequence : List.copyOf(active)) {
            settle(sequence);
        }
        for (Sequence sequence : kept.all()) {
            kept.remove(sequence);
            release(sequence);
        }
    }

    /** Drops these finished sequences, so that no other forks from them. */
    void dropKept(Predicate<Sequence> which) {
        for (Sequence sequence : kept.all()) {
            if (which.test(sequence)) {
                kept.remove(sequence);
                ending.add(sequence);
            }
        }
        for (Sequence sequence : ending.stream().filter(which).toList()) {
            sequence.whole = false;
            index.forget(sequence);
            settle(sequence);
        }
    }

    /** Returns the sequences that the stages may free. Each is returned once. */
    List<Long> takeReleased() {
        if (released.isEmpty()) {
            return List.of();
        }
        List<Long> taken = List.copyOf(released);
        released.clear();
        return taken;
    }
}
