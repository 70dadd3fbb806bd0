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
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.model.Stage;
import shoal.bridge.prefix.PageParcel;
import shoal.bridge.prefix.StageSessions;
import shoal.codec.base.Bounds;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.prefix.PageMessage;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.Peers;

/** A node's side of {@link PageMessage}: it offers its stages' pages to other nodes, and appends theirs. One event loop. */
final class PageTransfers {
    private static final long MOST_BYTES = 2L << 30;
    private static final int MOST_OFFERS = 64;

    /** An offer that nobody takes, and a copy of which nothing comes, end after this time. */
    private static final long EXPIRY_MILLIS = 90_000;

    private final Peers peers;
    private final WorkerExecutor workers;
    private final CacheType cacheType;
    private final Map<Long, Offered> offers = new HashMap<>();

    private record Offered(NodeId taker, Arena arena, List<MemorySegment> bytes, long expiry) {}

    PageTransfers(Peers peers, WorkerExecutor workers, CacheType cacheType) {
        this.peers = peers;
        this.workers = workers;
        this.cacheType = cacheType;
    }

    private PageParcel parcel(StageSessions sessions, LayerRange layers, PageMessage.Span span) {
        Stage stage = sessions.shared().stage();
        CacheShape shape = stage.layout().cache(stage.range(), cacheType);
        Bounds.requireRange("bytes of pages", (span.to() - span.from()) * shape.bytesPerPosition(), 0, MOST_BYTES);
        return PageParcel.of(shape, stage.range(), layers, span);
    }

    Future<PageMessage> offer(PageMessage.Offer wish, StageSessions stage) {
        Bounds.requireRange("open offers of pages", offers.size(), 0, MOST_OFFERS);
        PageParcel parcel = parcel(stage, wish.layers(), wish.span());
        Arena arena = Arena.ofShared();
        return workers.executeBlocking(
                        () -> {
                            MemorySegment buffer = parcel.buffer(arena);
                            stage.read(wish.place().session(), memory -> parcel.copyOut(memory, buffer));
                            return parcel.within(buffer);
                        },
                        false)
                .onFailure(_ -> arena.close())
                .map(bytes -> {
                    drop(wish.ticket());
                    offers.put(
                            wish.ticket(),
                            new Offered(
                                    wish.taker(),
                                    arena,
                                    bytes,
                                    peers.vertx().setTimer(EXPIRY_MILLIS, _ -> drop(wish.ticket()))));
                    return new PageMessage.Done(List.of());
                });
    }

    private void drop(long ticket) {
        if (offers.get(ticket) instanceof Offered left) {
            claim(ticket, left.taker()).arena().close();
        }
    }

    void close() {
        List.copyOf(offers.keySet()).forEach(this::drop);
    }

    /** The caller closes its arena. */
    private Offered claim(long ticket, NodeId taker) {
        if (!(offers.get(ticket) instanceof Offered offered) || !offered.taker().equals(taker)) {
            throw new MalformedException("no such pages are offered to that node");
        }
        peers.vertx().cancelTimer(offered.expiry());
        offers.remove(ticket);
        return offered;
    }

    Future<Void> give(PageMessage.Take wish, FrameStream stream) {
        Offered offered = claim(wish.ticket(), stream.peer().id());
        // Two frames are queued at a time, so that the link never waits for this loop.
        Future<Void> room = Future.succeededFuture();
        Future<Void> last = room;
        for (MemorySegment piece : pieces(offered.bytes())) {
            Future<Void> sent = room.compose(_ -> stream.send(new PageMessage.Bytes(piece.asByteBuffer()).toFrame()));
            room = last;
            last = Future.join(last, sent).mapEmpty();
        }
        return last.andThen(_ -> offered.arena().close());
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

    Future<PageMessage> append(PageMessage.Append wish, StageSessions stage, Runnable advanced) {
        LayerRange layers = stage.shared().stage().range();
        if (!Arrays.equals(
                wish.sources().stream()
                        .flatMapToInt(source -> numbers(source.layers()))
                        .limit(layers.count() + 1L)
                        .toArray(),
                numbers(layers).toArray())) {
            return Future.failedFuture("the sources do not cover layers " + layers);
        }
        PageParcel whole = parcel(stage, layers, wish.span());
        Arena arena = Arena.ofShared();
        return workers.executeBlocking(() -> whole.buffer(arena), false)
                .compose(buffer -> Future.join(wish.sources().stream()
                                .map(source -> take(
                                        source,
                                        parcel(stage, source.layers(), wish.span())
                                                .within(buffer),
                                        advanced))
                                .toList())
                        .compose(rates -> workers.<PageMessage>executeBlocking(
                                () -> {
                                    stage.append(
                                            wish.place().session(),
                                            wish.span().from(),
                                            memory -> whole.append(memory, buffer));
                                    return new PageMessage.Done(rates.list());
                                },
                                false)))
                .andThen(_ -> arena.close());
    }

    private static IntStream numbers(LayerRange layers) {
        return IntStream.rangeClosed(layers.first(), layers.last());
    }

    /** Gives the bytes a second that the link has carried. */
    private Future<Long> take(PageMessage.Source source, List<MemorySegment> into, Runnable advanced) {
        var missing = new ArrayDeque<>(pieces(into));
        if (source.node().id().equals(peers.nodeId())) {
            return Future.succeededFuture()
                    .map(_ -> claim(source.ticket(), peers.nodeId()))
                    .compose(offered -> workers.executeBlocking(
                            () -> {
                                try (Arena _ = offered.arena()) {
                                    pieces(offered.bytes()).forEach(piece -> fill(missing, piece));
                                }
                                Bounds.requireRange("missing pieces of pages", missing.size(), 0, 0);
                                return 0L;
                            },
                            false));
        }
        return peers.connect(source.node())
                .compose(peer -> peer.open(StreamKind.PREFIX))
                .compose(stream -> {
                    long begun = System.nanoTime();
                    stream.send(new PageMessage.Take(source.ticket()).toFrame());
                    return receive(stream, missing, advanced)
                            .onSuccess(_ -> stream.end())
                            .onFailure(_ -> stream.reset())
                            .map(_ -> (long) (1e9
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
                        whole.tryFail(frame instanceof Frame.Refused refusal ? refusal.message() : wrong.getMessage());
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
