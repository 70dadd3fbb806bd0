package shoal.verticles.experts;

import io.vertx.core.Context;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.core.holders.HolderTable;
import shoal.core.holders.RangeProof;
import shoal.core.holders.Source;
import shoal.engine.expert.ExpertBuffer;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;

/** Follows what the peers hold of one file, fetches experts from them, and has them compute some. Safe for several threads. */
public final class HolderClient implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HolderClient.class);

    private final Context context;
    private final Metainfo file;
    private final ExpertRegistry registry;
    private final BlockHasher hasher;
    private final String order;
    private final HolderTable table = new HolderTable();
    private final Map<NodeId, Followed> followed = new ConcurrentHashMap<>();
    private final AtomicInteger numbers = new AtomicInteger();
    private volatile boolean closed;

    private static final class Followed {
        final PeerConnection peer;
        final Map<Integer, CompletableFuture<ByteBuffer>> runs = new ConcurrentHashMap<>();
        final Set<ExpertDownload> downloads = ConcurrentHashMap.newKeySet();

        volatile @Nullable FrameStream stream;

        Followed(PeerConnection peer) {
            this.peer = peer;
        }
    }

    /** A verified expert. @param tier as its holder says */
    public record Fetched(Source.Tier tier, List<RangeProof.Margins> margins) {}

    /**
     * @param registry of the whole file
     * @param order of this node's sums
     */
    public HolderClient(Context context, Metainfo file, ExpertRegistry registry, BlockHasher hasher, String order) {
        this.context = context;
        this.file = file;
        this.registry = registry;
        this.hasher = hasher;
        this.order = order;
    }

    public HolderTable table() {
        return table;
    }

    /** One for each of an expert's parts. */
    public static List<RangeProof> proofs(Metainfo file, ExpertRegistry registry, ExpertId id) {
        return registry.ranges(id).stream()
                .map(range -> new RangeProof(file.pieces(), range))
                .toList();
    }

    /** Does nothing if this connection is followed already. On the context. */
    public void follow(PeerConnection peer) {
        Followed known = followed.get(peer.id());
        if (closed || known != null && known.peer == peer) {
            return;
        }
        lose(peer.id());
        var holder = new Followed(peer);
        followed.put(peer.id(), holder);
        peer.open(StreamKind.EXPERTS).onFailure(_ -> lose(holder)).onSuccess(stream -> {
            holder.stream = stream;
            stream.onFrame(frame -> hear(holder, frame))
                    .onEnd(() -> lose(holder))
                    .onClose(() -> lose(holder));
            if (followed.get(peer.id()) == holder) {
                ask(holder);
            } else {
                stream.reset();
            }
        });
    }

    private void ask(Followed holder) {
        FrameStream stream = holder.stream;
        if (stream != null) {
            stream.send(new ExpertFrame.FollowExperts(file.piecesRoot(), file.pieceLength()));
        }
    }

    private void hear(Followed holder, Frame frame) {

        switch (frame) {
            case ExpertFrame.ExpertsHeld(String sums, ByteBuffer inMemory, ByteBuffer onDisk) ->
                table.told(holder.peer.id(), bits(inMemory), bits(onDisk), sums.equals(order), System.nanoTime());
            case ExpertFrame.ExpertResult(int number, ByteBuffer rows) -> {
                CompletableFuture<ByteBuffer> run = holder.runs.remove(number);
                if (run != null) {
                    run.complete(rows);
                }
            }
            case ConnectionFrame.Refused _ -> lose(holder);
            default -> throw new MalformedException(frame.type() + " answers nothing that was asked");
        }
    }

    private BitSet bits(ByteBuffer bytes) {
        return BitSet.valueOf(bytes).get(0, registry.count());
    }

    /** The peer is known to be gone. On the context. */
    public void lose(NodeId peer) {
        Followed holder = followed.get(peer);
        if (holder != null) {
            lose(holder);
        }
    }

    private void lose(Followed holder) {
        if (followed.remove(holder.peer.id(), holder)) {
            table.gone(holder.peer.id(), System.nanoTime());
            holder.downloads.forEach(download -> download.fail("it is gone"));
            holder.runs.values().forEach(run -> run.completeExceptionally(new IOException("its holder is gone")));
            FrameStream stream = holder.stream;
            if (stream != null) {
                stream.reset();
            }
        }
    }

    /** A silent peer is asked what it holds, and counts again when it answers. */
    private void doubt(Followed holder) {
        table.silent(holder.peer.id());
        ask(holder);
    }

    /**
     * Blocks until the buffer holds the expert's verified bytes.
     *
     * @param timeoutNanos for how long the peer may send nothing
     * @throws PeerRefusedException if it does not come, or is wrong
     */
    public Fetched fetch(NodeId peer, ExpertId id, ExpertBuffer into, long timeoutNanos) throws InterruptedException {
        Followed holder = followed.get(peer);
        if (holder == null) {
            throw new PeerRefusedException(ErrorCode.LOST, "it is gone");
        }
        List<RangeProof> proofs = proofs(file, registry, id);
        var download = new ExpertDownload(proofs);
        holder.downloads.add(download);
        table.underWay(peer, 1);
        context.runOnContext(_ ->
                download.begin(holder.peer, new ExpertFrame.RequestExpert(file.piecesRoot(), id.layer(), id.expert())));
        List<RangeProof.Margins> margins;
        try {
            margins = download.await(into, timeoutNanos);
        } catch (PeerRefusedException refused) {
            if (refused.code() != ErrorCode.BUSY && refused.code() != ErrorCode.NOT_FOUND) {
                doubt(holder);
            }
            throw refused;
        } finally {
            holder.downloads.remove(download);
            table.underWay(peer, -1);
        }
        for (int part = 0; part < proofs.size(); part++) {
            if (!proofs.get(part).holds(file, margins.get(part), into.part(part), hasher)) {
                distrust(peer, "sent wrong bytes for " + id);
                throw new PeerRefusedException(ErrorCode.MALFORMED, "it sent wrong bytes");
            }
        }
        return new Fetched(download.cameFromMemory() ? Source.Tier.PEER_MEMORY : Source.Tier.PEER_DISK, margins);
    }

    void distrust(NodeId peer, String deed) {
        if (table.lied(peer, System.nanoTime())) {
            LOG.warn(
                    "node {} {} of {}; other holders are asked first. Check its disk and memory.",
                    peer.toShortHex(),
                    deed,
                    file.name());
        }
    }

    /** Has a peer compute an expert. It does not block, and fails if the peer declines or misses the deadline. */
    public CompletableFuture<float[]> run(NodeId peer, ExpertId id, float[] rows, long deadlineNanos) {
        Followed holder = followed.get(peer);
        FrameStream stream = holder == null ? null : holder.stream;
        if (holder == null || stream == null || rows.length > ExpertFrame.RunExpert.MAX_BYTES / Float.BYTES) {
            return CompletableFuture.failedFuture(new IOException("its holder cannot be asked"));
        }
        int number = numbers.incrementAndGet();
        var answer = new CompletableFuture<ByteBuffer>();
        holder.runs.put(number, answer);
        stream.send(new ExpertFrame.RunExpert(number, id.layer(), id.expert(), Frame.floats(rows, 0, rows.length)));
        return answer.orTimeout(deadlineNanos, TimeUnit.NANOSECONDS)
                .whenComplete((_, failure) -> {
                    holder.runs.remove(number);
                    if (failure instanceof TimeoutException) {
                        doubt(holder);
                    }
                })
                .thenApply(bytes -> checked(Frame.toFloats(bytes), rows.length));
    }

    private static float[] checked(float[] result, int length) {
        boolean fits = result.length == length;
        for (int i = 0; fits && i < length; i++) {
            fits = Float.isFinite(result[i]);
        }
        if (!fits) {
            throw new IllegalStateException("the holder gave no result");
        }
        return result;
    }

    @Override
    public void close() {
        closed = true;
        followed.values().forEach(holder -> holder.downloads.forEach(download -> download.fail("the stage is closed")));
        try {
            context.runOnContext(_ -> List.copyOf(followed.values()).forEach(this::lose));
        } catch (RejectedExecutionException _) {
            // The process ends, and its streams with it.
        }
    }
}
