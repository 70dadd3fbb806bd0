package shoal.verticles.prefix;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.WorkerExecutor;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.codec.base.Bounds;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.StreamKind;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.PageMessage;
import shoal.engine.model.Stage;
import shoal.engine.prefix.KvPageBuffer;
import shoal.engine.prefix.StageSessions;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerNetwork;

/** A node's side of {@link PageMessage}: it offers its stages' pages to other nodes, and appends theirs. One event loop. */
final class KvPageTransferHandler {
    private static final long MOST_BYTES = 2L << 30;
    private static final int MOST_OFFERS = 64;

    /** An offer that nobody takes, and a copy of which nothing comes, end after this time. */
    private static final long EXPIRY_MILLIS = 90_000;

    private final PeerNetwork peers;
    private final WorkerExecutor workers;
    private final Map<Long, Offered> offers = new HashMap<>();

    /** @param copy null if this node takes the pages itself, straight from the stage */
    private record Offered(
            PageMessage.Offer wish,
            StageSessions stage,
            @Nullable Copy copy,
            long expiry) {}

    private record Copy(KvPageBuffer buffer, Arena arena) {}

    /** What a node has already of the pages that it appends. */
    interface Held {
        Held NOTHING = (_, pages) -> pages.first();

        /** Fills in the first of a source's pages, and returns the position after them. It runs on a worker. */
        int fill(PageMessage.Source source, KeyValuePages pages);
    }

    KvPageTransferHandler(PeerNetwork peers, WorkerExecutor workers) {
        this.peers = peers;
        this.workers = workers;
    }

    private KvPageBuffer buffer(StageSessions sessions, PageMessage.Span span, Arena arena) {
        Stage stage = sessions.shared().stage();
        CacheShape shape = stage.layout().cache(stage.range(), stage.cacheType());
        Bounds.requireRange("bytes of pages", (span.to() - span.from()) * shape.bytesPerPosition(), 0, MOST_BYTES);
        return new KvPageBuffer(shape, stage.range(), span, arena);
    }

    @SuppressWarnings("MustBeClosedChecker") // the offer owns the arena
    Future<PageMessage> offer(PageMessage.Offer wish, StageSessions stage) {
        Bounds.requireRange("open offers of pages", offers.size(), 0, MOST_OFFERS);
        LayerRange own = stage.shared().stage().range();
        if (!own.contains(wish.layers())) {
            return Future.failedFuture("layers " + wish.layers() + " are not among " + own);
        }
        if (wish.taker().equals(peers.nodeId())) {
            return Future.succeededFuture(hold(wish, stage, null));
        }
        Arena arena = Arena.ofShared();
        return workers.executeBlocking(
                        () -> {
                            KvPageBuffer buffer = buffer(stage, wish.span(), arena);
                            buffer.pages(own); // This allocates them outside the stage's turn.
                            stage.read(wish.place().session(), buffer::copyOut);
                            return new Copy(buffer, arena);
                        },
                        false)
                .onFailure(_ -> arena.close())
                .map(copy -> hold(wish, stage, copy));
    }

    private PageMessage hold(PageMessage.Offer wish, StageSessions stage, @Nullable Copy copy) {
        drop(wish.ticket());
        offers.put(
                wish.ticket(),
                new Offered(wish, stage, copy, peers.vertx().setTimer(EXPIRY_MILLIS, _ -> drop(wish.ticket()))));
        return new PageMessage.Done(List.of());
    }

    private void drop(long ticket) {
        if (offers.get(ticket) instanceof Offered left
                && claim(ticket, left.wish().taker()).copy() instanceof Copy copy) {
            copy.arena().close();
        }
    }

    void close() {
        List.copyOf(offers.keySet()).forEach(this::drop);
    }

    /** The caller closes its arena. */
    private Offered claim(long ticket, NodeId taker) {
        if (!(offers.get(ticket) instanceof Offered offered)
                || !offered.wish().taker().equals(taker)) {
            throw new MalformedException("no such pages are offered to that node");
        }
        peers.vertx().cancelTimer(offered.expiry());
        offers.remove(ticket);
        return offered;
    }

    /** @param from the taker has the pages before */
    Future<Void> give(long ticket, int from, FrameStream stream) {
        Offered offered = claim(ticket, stream.peer().id());
        if (!(offered.copy() instanceof Copy copy)) {
            throw new MalformedException("a node takes its own pages without a stream");
        }
        PageMessage.Span span = offered.wish().span();
        List<MemorySegment> bytes =
                copy.buffer().bytes(offered.wish().layers(), Math.clamp(from, span.from(), span.to()));
        // Two frames are queued at a time, so that the link never waits for this loop.
        Future<Void> room = Future.succeededFuture();
        Future<Void> last = room;
        for (MemorySegment piece : pieces(bytes)) {
            Future<Void> sent = room.compose(_ -> stream.send(new PageMessage.Bytes(piece.asByteBuffer()).toFrame()));
            room = last;
            last = Future.join(last, sent).mapEmpty();
        }
        return last.andThen(_ -> copy.arena().close());
    }

    private static List<MemorySegment> pieces(List<MemorySegment> bytes) {
        var pieces = new ArrayList<MemorySegment>();
        for (MemorySegment each : bytes) {
            for (long at = 0; at < each.byteSize(); at += PageMessage.MAX_BYTES) {
                pieces.add(each.asSlice(at, Math.min(PageMessage.MAX_BYTES, each.byteSize() - at)));
            }
        }
        return pieces;
    }

    @SuppressWarnings("MustBeClosedChecker") // the arena ends with the future
    Future<PageMessage> append(PageMessage.Append wish, StageSessions stage, Held held, Runnable advanced) {
        LayerRange layers = stage.shared().stage().range();
        if (!Arrays.equals(
                wish.sources().stream()
                        .flatMapToInt(source -> numbers(source.layers()))
                        .limit(layers.count() + 1L)
                        .toArray(),
                numbers(layers).toArray())) {
            return Future.failedFuture("the sources do not cover layers " + layers);
        }
        List<Offered> local = wish.sources().stream()
                .filter(this::isHere)
                .map(source -> claim(source.ticket(), peers.nodeId()))
                .toList();
        var firstLacking = new HashMap<PageMessage.Source, Integer>();
        Arena arena = Arena.ofShared();
        return workers.executeBlocking(
                        () -> {
                            KvPageBuffer buffer = buffer(stage, wish.span(), arena);
                            wish.sources().stream()
                                    .filter(source -> !isHere(source))
                                    .forEach(source ->
                                            firstLacking.put(source, held.fill(source, buffer.pages(source.layers()))));
                            return buffer;
                        },
                        false)
                .compose(buffer -> Future.join(wish.sources().stream()
                                .map(source -> firstLacking.get(source) instanceof Integer from
                                        ? take(source, wish.span(), from, buffer, advanced)
                                        : Future.succeededFuture(0L))
                                .toList())
                        .compose(rates -> workers.<PageMessage>executeBlocking(
                                () -> {
                                    appendInTurn(wish, stage, buffer, local);
                                    return new PageMessage.Done(rates.list());
                                },
                                false)))
                .andThen(_ -> arena.close());
    }

    private boolean isHere(PageMessage.Source source) {
        return source.node().id().equals(peers.nodeId());
    }

    /** A node's stages have one thread, so the neighbours' sequences stay as they are during this stage's turn. */
    private static void appendInTurn(
            PageMessage.Append wish, StageSessions stage, KvPageBuffer buffer, List<Offered> local) {
        stage.append(wish.place().session(), wish.span().from(), memory -> {
            var neighbours = new ArrayList<KvPageBuffer.Neighbour>();
            for (Offered offered : local) {
                LayerRange layers = offered.stage().shared().stage().range();
                offered.stage()
                        .read(
                                offered.wish().place().session(),
                                theirs -> neighbours.add(new KvPageBuffer.Neighbour(layers, theirs)));
            }
            if (stage.isSection() && memory.length() == 0) {
                neighbours.forEach(neighbour -> buffer.moveInto(neighbour, memory));
            }
            buffer.appendTo(memory, neighbours);
        });
    }

    private static IntStream numbers(LayerRange layers) {
        return IntStream.rangeClosed(layers.first(), layers.last());
    }

    /** Gives the bytes a second that the link has carried; 0 for a rest, which may be too short to tell. */
    private Future<Long> take(
            PageMessage.Source source, PageMessage.Span span, int from, KvPageBuffer buffer, Runnable advanced) {
        List<MemorySegment> into = buffer.bytes(source.layers(), from);
        var missing = new ArrayDeque<>(pieces(into));
        return peers.connect(source.node())
                .compose(peer -> peer.open(StreamKind.PREFIX))
                .compose(stream -> {
                    long begun = System.nanoTime();
                    stream.send(
                            from == span.from()
                                    ? new PageMessage.Take(source.ticket()).toFrame()
                                    : new KvMessage.TakeRest(source.ticket(), from).toFrame());
                    return receive(stream, missing, advanced)
                            .onSuccess(_ -> stream.end())
                            .onFailure(_ -> stream.reset())
                            .map(_ -> from > span.from()
                                    ? 0
                                    : (long) (1e9
                                            * into.stream()
                                                    .mapToLong(MemorySegment::byteSize)
                                                    .sum()
                                            / (System.nanoTime() - begun)));
                });
    }

    private Future<Void> receive(FrameStream stream, ArrayDeque<MemorySegment> missing, Runnable advanced) {
        Promise<Void> whole = Promise.promise();
        var lastMissing = new AtomicInteger(missing.size());
        long watch = peers.vertx().setPeriodic(EXPIRY_MILLIS, _ -> {
            if (lastMissing.getAndSet(missing.size()) == missing.size()) {
                whole.tryFail("the pages have stopped coming");
            }
        });
        whole.future().onComplete(_ -> peers.vertx().cancelTimer(watch));
        stream.onClose(() -> whole.tryFail("the node with the pages is gone"))
                .onEnd(() -> {
                    if (missing.isEmpty()) {
                        whole.tryComplete();
                    } else {
                        whole.tryFail("too few pages came; the nodes may differ in compute.cache");
                    }
                })
                .onFrame(frame -> {
                    try {
                        fill(missing, MemorySegment.ofBuffer(((PageMessage.Bytes) PageMessage.of(frame)).next()));
                        advanced.run();
                    } catch (RuntimeException wrong) {
                        whole.tryFail(
                                frame instanceof ConnectionFrame.Refused refusal
                                        ? refusal.message()
                                        : wrong.getMessage());
                    }
                });
        return whole.future();
    }

    private static void fill(ArrayDeque<MemorySegment> missing, MemorySegment piece) {
        if (!(missing.poll() instanceof MemorySegment next) || next.byteSize() != piece.byteSize()) {
            throw new MalformedException("the pages have another size; the nodes may differ in compute.cache");
        }
        next.copyFrom(piece);
    }
}
