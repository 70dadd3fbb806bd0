package shoal.verticles.experts;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.ByteRange;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.ErrorCode;
import shoal.core.holders.HolderTable;
import shoal.core.holders.RangeProof;
import shoal.core.holders.Source;
import shoal.engine.expert.ExpertBuffer;
import shoal.engine.expert.ExpertCache;
import shoal.engine.expert.ExpertEvent;
import shoal.engine.expert.ExpertSource;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.peer.PeerRefusedException;

/** Brings a stage's experts from the source that is measured to be fastest, or has their holder compute them. */
public final class HolderSource implements ExpertSource {
    private static final Logger LOG = LoggerFactory.getLogger(HolderSource.class);

    /** For so long a missing expert's holder may still turn up. */
    private static final long GRACE_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** For so long after a stage has opened, or its file has grown, experts may still be about to come. */
    private static final long COMING_NANOS = TimeUnit.SECONDS.toNanos(8);

    private static final long LEAST_TIMEOUT_NANOS = TimeUnit.MILLISECONDS.toNanos(500);
    private static final long LAST_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);
    private static final int TIMEOUT_IN_COSTS = 8;
    private static final long LOOK_AGAIN_MILLIS = 50;

    /** One in so many results of other machines is computed here too. */
    private static final int CHECK_ONE_IN = 128;

    private final HolderNetwork network;
    private final NodeExperts node;
    private final Metainfo file;
    private final ExpertRegistry whole;
    private final ExpertRegistry own;
    private final OwnDisk disk;
    private final HolderClient client;
    private final HolderTable table;
    private final PagingMap map;
    private final MarginCache margins;
    private final Set<NodeId> checked = ConcurrentHashMap.newKeySet();
    private volatile @Nullable HeldStage stage;
    private final long openedNanos = System.nanoTime();
    private volatile long nobodyNanos = openedNanos - GRACE_NANOS;
    private volatile boolean diskHasFailed;
    private volatile boolean closed;

    HolderSource(
            HolderNetwork network,
            NodeExperts node,
            Metainfo file,
            ExpertRegistry whole,
            LayerRange layers,
            OwnDisk disk) {
        this.network = network;
        this.node = node;
        this.file = file;
        this.whole = whole;
        this.disk = disk;
        own = whole.within(layers);
        client =
                new HolderClient(network.context(), file, whole, network.store().hasher(), node.order());
        table = client.table();
        map = new PagingMap(own);
        margins = new MarginCache(Runtime.getRuntime().maxMemory() / 16);
    }

    void feed(HeldStage held, ExpertCache cache) {
        stage = held;
        cache.listen((event, id) -> {
            map.on(event, id);
            if (event == ExpertEvent.EVICTED) {
                margins.remove(id);
            }
        });
    }

    public HolderClient client() {
        return client;
    }

    /** What has happened since the last call; null if nothing has. */
    public StageMessage.@Nullable ExpertsPaged news() {
        return map.take(held().layers());
    }

    /** It may wait for the store. */
    public boolean isOnDisk(ExpertId id) {
        return disk.holds(id);
    }

    private HeldStage held() {
        return Objects.requireNonNull(stage);
    }

    private ExpertCache cache() {
        return Objects.requireNonNull(held().cache());
    }

    private HolderTable.Wanted wanted(ExpertId id, boolean isOnDisk) {
        Command.ShareExperts order = node.orderFor(file.piecesRoot());
        return new HolderTable.Wanted(
                whole.indexOf(id),
                own.expertBytes(id.layer()),
                isOnDisk,
                peer -> order != null && order.allows(peer, id.layer()));
    }

    @Override
    public void read(ExpertId id, ExpertBuffer into) throws IOException {
        try {
            bring(id, into);
            table.arrived(whole.indexOf(id));
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("waiting for " + id + " was interrupted");
        }
    }

    private void bring(ExpertId id, ExpertBuffer into) throws IOException, InterruptedException {
        Set<Source> failed = new HashSet<>();
        IOException diskFailure = null;
        long begun = System.nanoTime();
        // A sequence that was set aside asks again at once, and has had its wait.
        long until = Math.max(
                openedNanos + COMING_NANOS,
                begun + (begun - nobodyNanos < GRACE_NANOS ? GRACE_NANOS / 8 : GRACE_NANOS));
        long arrived = -1;
        while (!closed) {
            List<HolderTable.Offer> offers = table.offers(wanted(id, disk.holds(id)), System.nanoTime()).stream()
                    .filter(offer -> !failed.contains(offer.source()))
                    .toList();
            if (!offers.isEmpty()) {
                HolderTable.Offer best = offers.getFirst();
                try {
                    take(best, offers.size() == 1, id, into);
                    return;
                } catch (IOException unreadable) {
                    diskFailure = unreadable;
                    warnOfDisk(unreadable);
                } catch (PeerRefusedException refused) {
                    LOG.debug("{} did not come from {}: {}", id, best.source(), refused.getMessage());
                    if (refused.code() == ErrorCode.BUSY
                            && offers.size() == 1
                            && System.nanoTime() - begun < LAST_TIMEOUT_NANOS) {
                        Thread.sleep(LOOK_AGAIN_MILLIS);
                        continue;
                    }
                }
                failed.add(best.source());
                continue;
            }
            long verified = diskFailure == null && node.willBeOnDisk(file.piecesRoot(), id) ? hurry(id) : arrived;
            if (arrived >= 0 && verified != arrived) {
                until = System.nanoTime() + COMING_NANOS;
            }
            arrived = verified;
            if (System.nanoTime() - until > 0) {
                nobodyNanos = System.nanoTime();
                throw diskFailure != null ? diskFailure : nobodyHas(id);
            }
            Thread.sleep(LOOK_AGAIN_MILLIS);
        }
        throw new IOException("the stage was closed while " + id + " was on its way");
    }

    private void take(HolderTable.Offer offer, boolean isLast, ExpertId id, ExpertBuffer into)
            throws IOException, InterruptedException {
        long begun = System.nanoTime();
        Source source = offer.source();
        NodeId peer = source.peer();
        if (peer == null) {
            disk.read(id, into);
        } else {
            long timeout = Math.max(
                    isLast && !offer.isSuspect() ? LAST_TIMEOUT_NANOS : LEAST_TIMEOUT_NANOS,
                    TIMEOUT_IN_COSTS * offer.nanos());
            HolderClient.Fetched fetched;
            try {
                fetched = client.fetch(peer, id, into, timeout);
            } catch (PeerRefusedException refused) {
                long now = System.nanoTime();
                if (now - begun >= timeout) {
                    table.moved(
                            source,
                            own.expertBytes(id.layer()),
                            now - begun,
                            now); // Else a far peer would never be measured, and always be tried.
                }
                throw refused;
            }
            source = new Source(fetched.tier(), peer);
            margins.put(id, fetched.margins());
        }
        long now = System.nanoTime();
        table.moved(source, own.expertBytes(id.layer()), now - begun, now);
        map.came(id, source);
    }

    private void warnOfDisk(IOException failure) {
        if (!diskHasFailed && !closed) {
            diskHasFailed = true;
            LOG.warn("{} Until then its holders are asked.", failure.getMessage());
        }
    }

    /** Has the file's fetch bring an expert first, unless that would tell of a private layer. Returns how many pieces are here. */
    private long hurry(ExpertId id) {
        Command.ShareExperts order = node.orderFor(file.piecesRoot());
        if (order == null || !order.privateLayers().contains(id.layer())) {
            for (ByteRange range : whole.ranges(id)) {
                int first = (int) (range.offset() / file.pieceLength());
                int last = (int) ((range.end() - 1) / file.pieceLength());
                network.bus()
                        .tell(
                                BusAddresses.FETCH_FIRST,
                                new TransferMessage.FetchFirst(file.piecesRoot(), first, last - first + 1));
            }
        }
        return network.store()
                .find(file.piecesRoot())
                .map(here -> here.verified().count())
                .orElse(0);
    }

    private IOException nobodyHas(ExpertId id) {
        HolderTable.Wanted wanted = wanted(id, false);
        return new IOException(
                "no holder has " + id + ": " + table.lastHolder(wanted.index(), wanted.allowed(), System.nanoTime())
                        + ". Start a node that holds it (--hold-experts " + id.expert()
                        + "), or a rendezvous that seeds the model.");
    }

    /** The holder that should compute an expert, or null to move it. A cache with free slots is filled first. */
    private HolderTable.@Nullable Offer computer(ExpertId id, int rows) {
        boolean always = node.remoteExperts().equals("always");
        if (!always && (node.remoteExperts().equals("never") || !map.isFull())) {
            return null;
        }
        long now = System.nanoTime();
        HolderTable.Wanted wanted = wanted(id, disk.isKnownToHold(id));
        HolderTable.Offer best = table.computer(wanted, rows, now);
        return best != null && (always || table.pays(wanted, best, now)) ? best : null;
    }

    @Override
    public boolean isWorthPrefetching(ExpertId id) {
        return computer(id, 1) == null;
    }

    @Override
    public @Nullable CompletableFuture<float[]> compute(ExpertId id, int tokens, Supplier<float[]> inputs) {
        HolderTable.Offer offer = computer(id, tokens);
        if (offer == null) {
            return null;
        }
        NodeId peer = Objects.requireNonNull(offer.source().peer());
        float[] rows = inputs.get();
        int slots = (int) Math.max(1, cache().limitBytes() / own.expertBytes(id.layer()));
        long begun = System.nanoTime();
        CompletableFuture<float[]> result = client.run(
                        peer, id, rows, Math.max(LEAST_TIMEOUT_NANOS, TIMEOUT_IN_COSTS * offer.nanos()))
                .whenComplete((_, failure) -> {
                    long now = System.nanoTime();
                    if (failure == null || failure.getCause() instanceof TimeoutException) {
                        table.computed(peer, whole.indexOf(id), tokens, now - begun, slots, now);
                    }
                    if (failure == null) {
                        map.computed(id, peer);
                    }
                });
        return checked.add(peer) || ThreadLocalRandom.current().nextInt(CHECK_ONE_IN) == 0
                ? result.thenApplyAsync(theirs -> check(peer, id, rows, theirs), Thread::startVirtualThread)
                : result;
    }

    /** Equal orders of sums give equal bits, so one difference shows that the peer is wrong. */
    private float[] check(NodeId peer, ExpertId id, float[] rows, float[] theirs) {
        float[] ours = held().run(id, rows);
        if (ours == null || !Arrays.equals(ours, theirs)) {
            checked.remove(peer);
            if (ours == null) {
                throw new IllegalStateException("the result cannot be checked yet");
            }
            client.distrust(peer, "computed a wrong result for " + id);
        }
        return ours;
    }

    /** The experts in memory whose margins are kept or can be read. It may wait for the store. */
    List<ExpertId> provable() {
        return cache().resident().stream()
                .filter(id -> margins.get(id) != null || disk.holds(id))
                .toList();
    }

    /** Appends an expert with its margins if it is in memory, and says whether it was. */
    public boolean writeResident(ExpertId id, RangeProof.Blocks blocks, ByteBuffer into) throws IOException {
        List<RangeProof.Margins> known = margins.get(id);
        if (!own.contains(id) || known == null && (!disk.holds(id) || !cache().readResident(id, _ -> {}))) {
            return false;
        }
        var around = new ArrayList<RangeProof.Margins>();
        if (known != null) {
            around.addAll(known);
        } else {
            for (RangeProof proof : HolderClient.proofs(file, whole, id)) {
                around.add(proof.margins(blocks, network.store().hasher()));
            }
        }
        return cache().readResident(id, buffer -> {
            margins.put(id, around);
            for (int part = 0; part < buffer.partCount(); part++) {
                into.put(around.get(part).before())
                        .put(buffer.part(part).asByteBuffer())
                        .put(around.get(part).after());
            }
        });
    }

    @Override
    public void close() {
        closed = true;
        client.close();
        disk.close();
    }
}
