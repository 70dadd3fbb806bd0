package shoal.core.holders;

import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/**
 * Tracks which peers have which experts of one file, and each source's measured cost. Experts are numbered as in
 * {@link ExpertRegistry#indexOf}. The table has no clock of its own, and is thread-safe.
 */
public final class HolderTable {
    /** The assumed nanoseconds per byte until a source is measured. The local disk is tried first. */
    private static final double MEMORY_GUESS = 1;

    private static final double DISK_GUESS = 2;
    private static final double ROW_GUESS = 0.1;
    private static final long DISTRUST_NANOS = Duration.ofMinutes(10).toNanos();
    private static final int MOST_GONE = 64;

    /** Each expert that a peer is sending raises its cost by this share, so that equal holders share the work. */
    private static final double QUEUEING = 0.5;

    private final Map<NodeId, Holder> holders = new LinkedHashMap<>();
    private final MovingAverage ownDisk = new MovingAverage();

    /** For each expert, what computing it elsewhere has recently cost, in nanoseconds. */
    private final Map<Integer, Double> rents = new HashMap<>();

    private long rentals;

    private static final class Holder {
        final MovingAverage fromMemory = new MovingAverage();
        final MovingAverage fromDisk = new MovingAverage();
        final MovingAverage firstRow = new MovingAverage();
        final MovingAverage furtherRow = new MovingAverage();
        final BitSet ever = new BitSet();
        BitSet memory = new BitSet();
        BitSet disk = new BitSet();
        boolean computes;
        long heardNanos;
        int underWay;
        boolean silent;
        boolean gone;

        @Nullable Long liedNanos;

        boolean isSuspect(long nowNanos) {
            return silent || hasLied(nowNanos);
        }

        boolean hasLied(long nowNanos) {
            return liedNanos != null && nowNanos - liedNanos < DISTRUST_NANOS;
        }
    }

    /**
     * What is asked for.
     *
     * @param allowed the peers that may learn of it
     */
    public record Wanted(int index, long bytes, boolean isOnOwnDisk, Predicate<NodeId> allowed) {}

    /** A source or a computing peer, and how long it is expected to take. */
    public record Offer(Source source, long nanos, boolean isSuspect) {}

    /** @param computes whether it computes experts, with this node's order of sums */
    public synchronized void told(NodeId peer, BitSet memory, BitSet disk, boolean computes, long nowNanos) {
        Holder holder = holders.computeIfAbsent(peer, _ -> new Holder());
        holder.memory = memory;
        holder.disk = disk;
        holder.ever.or(memory);
        holder.ever.or(disk);
        holder.computes = computes;
        holder.heardNanos = nowNanos;
        holder.silent = false;
        holder.gone = false;
    }

    /** Takes over the holdings that an earlier stage of the same file knew. */
    public void inherit(HolderTable earlier) {
        Map<NodeId, Holder> known;
        synchronized (earlier) {
            known = new LinkedHashMap<>(earlier.holders);
            known.replaceAll((_, holder) -> {
                var past = new Holder();
                past.ever.or(holder.ever);
                past.memory = holder.memory;
                past.disk = holder.disk;
                past.heardNanos = holder.heardNanos;
                past.liedNanos = holder.liedNanos;
                past.gone = true;
                return past;
            });
        }
        synchronized (this) {
            known.forEach(holders::putIfAbsent);
        }
    }

    /** Ranks a silent peer last until it announces its experts again. */
    public synchronized void silent(NodeId peer) {
        holder(peer).silent = true;
    }

    /**
     * Penalises a peer that sent wrong data: for a while it computes nothing and is asked last. Its bytes are verified,
     * so asking it is safe. Returns whether the penalty is new.
     */
    public synchronized boolean lied(NodeId peer, long nowNanos) {
        Holder holder = holder(peer);
        boolean isNews = !holder.hasLied(nowNanos);
        holder.liedNanos = nowNanos;
        return isNews;
    }

    public synchronized void gone(NodeId peer, long nowNanos) {
        Holder holder = holders.remove(peer);
        if (holder == null) {
            return;
        }
        holder.heardNanos = holder.gone || holder.silent ? holder.heardNanos : nowNanos;
        holder.gone = true;
        holders.put(peer, holder);
        List<NodeId> gone =
                holders.keySet().stream().filter(id -> holder(id).gone).toList();
        if (gone.size() > MOST_GONE) {
            holders.remove(gone.getFirst());
        }
    }

    /** Updates to a holder that was forgotten meanwhile have no effect. */
    private Holder holder(NodeId peer) {
        return Objects.requireNonNullElseGet(holders.get(peer), Holder::new);
    }

    /** The cheapest first; peers that are silent or have lied come last. */
    public synchronized List<Offer> offers(Wanted wanted, long nowNanos) {
        var offers = new ArrayList<Offer>();
        if (wanted.isOnOwnDisk()) {
            offers.add(new Offer(Source.OWN_DISK, Math.round(ownDisk.or(0, nowNanos) * wanted.bytes()), false));
        }
        holders.forEach((peer, holder) -> {
            boolean inMemory = holder.memory.get(wanted.index());
            if (!holder.gone
                    && (inMemory || holder.disk.get(wanted.index()))
                    && wanted.allowed().test(peer)) {
                double guess = inMemory ? MEMORY_GUESS : DISK_GUESS;
                offers.add(new Offer(
                        new Source(inMemory ? Source.Tier.PEER_MEMORY : Source.Tier.PEER_DISK, peer),
                        Math.round((inMemory ? holder.fromMemory : holder.fromDisk).or(guess, nowNanos)
                                * wanted.bytes()
                                * (1 + QUEUEING * holder.underWay)),
                        holder.isSuspect(nowNanos)));
            }
        });
        offers.sort(Comparator.comparing(Offer::isSuspect).thenComparingLong(Offer::nanos));
        return offers;
    }

    /** @param change 1 when a peer is asked for an expert, and -1 when that is over */
    public synchronized void underWay(NodeId peer, int change) {
        Holder holder = holder(peer);
        holder.underWay = Math.max(0, holder.underWay + change);
    }

    public synchronized void moved(Source source, long bytes, long nanos, long nowNanos) {
        NodeId peer = source.peer();
        MovingAverage cost = peer == null
                ? ownDisk
                : source.tier() == Source.Tier.PEER_MEMORY ? holder(peer).fromMemory : holder(peer).fromDisk;
        cost.add((double) nanos / bytes, nanos, nowNanos);
    }

    /** The peer that computes so many rows soonest, of those that have the expert in memory; or null. */
    public synchronized @Nullable Offer computer(Wanted wanted, int rows, long nowNanos) {
        Offer best = null;
        for (Map.Entry<NodeId, Holder> each : holders.entrySet()) {
            Holder holder = each.getValue();
            if (holder.computes
                    && !holder.gone
                    && !holder.isSuspect(nowNanos)
                    && holder.memory.get(wanted.index())
                    && wanted.allowed().test(each.getKey())) {
                double row = ROW_GUESS * wanted.bytes();
                long nanos = Math.round(
                        holder.firstRow.or(row, nowNanos) + (rows - 1) * holder.furtherRow.or(row, nowNanos));
                if (best == null || nanos < best.nanos()) {
                    best = new Offer(new Source(Source.Tier.PEER_MEMORY, each.getKey()), nanos, false);
                }
            }
        }
        return best;
    }

    /**
     * Whether computing elsewhere is cheaper than moving the expert. A moved expert serves later tokens too, so this is the ski-rental rule:
     * it is moved once computing it elsewhere has cost as much as the move.
     */
    public synchronized boolean pays(Wanted wanted, Offer computer, long nowNanos) {
        List<Offer> moves = offers(wanted, nowNanos);
        return moves.isEmpty()
                || rents.getOrDefault(wanted.index(), 0.0) + computer.nanos()
                        < moves.getFirst().nanos();
    }

    /** @param slots of the cache: a moved expert would have left it after about so many other misses, so older costs fade */
    public synchronized void computed(NodeId peer, int index, int rows, long nanos, int slots, long nowNanos) {
        Holder holder = holder(peer);
        if (rows == 1) {
            holder.firstRow.add(nanos, nanos, nowNanos);
        } else {
            holder.furtherRow.add(Math.max(0, nanos - holder.firstRow.or(0, nowNanos)) / (rows - 1), nanos, nowNanos);
        }
        rents.merge(index, (double) nanos, Double::sum);
        if (++rentals % slots == 0) {
            rents.replaceAll((_, rent) -> rent / 2);
        }
    }

    /** The expert has come here. */
    public synchronized void arrived(int index) {
        rents.remove(index);
    }

    /**
     * Describes the expert's last holder and its fate, as a clause. A peer that has dropped it from its cache counts
     * least.
     */
    public synchronized String lastHolder(int index, Predicate<NodeId> allowed, long nowNanos) {
        return holders.entrySet().stream()
                .filter(each -> each.getValue().ever.get(index))
                .max(Comparator.comparing((Map.Entry<NodeId, Holder> each) ->
                                each.getValue().disk.get(index)
                                        || each.getValue().memory.get(index))
                        .thenComparingLong(each -> each.getValue().heardNanos - nowNanos))
                .map(each -> "node " + each.getKey().toShortHex() + " had it last, and "
                        + fate(each.getValue(), allowed.test(each.getKey()), nowNanos))
                .orElse("no node has offered it");
    }

    private static String fate(Holder holder, boolean isAllowed, long nowNanos) {
        if (holder.gone) {
            return "has been gone for "
                    + Duration.ofNanos(nowNanos - holder.heardNanos).toSeconds() + " s";
        }
        if (!isAllowed) {
            return "may not learn which experts this layer uses";
        }
        return holder.silent
                ? "does not answer"
                : holder.isSuspect(nowNanos) ? "sends wrong bytes" : "gives it no more";
    }
}
