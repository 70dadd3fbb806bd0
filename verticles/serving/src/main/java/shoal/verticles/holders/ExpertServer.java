package shoal.verticles.holders;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.expert.ExpertId;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Frame;
import shoal.core.holders.RangeProof;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.experts.HeldStage;
import shoal.verticles.experts.HolderClient;
import shoal.verticles.experts.HolderNetwork;
import shoal.verticles.experts.NodeExperts;
import shoal.verticles.peer.FrameStream;

/** Answers the streams of kind EXPERTS. One event loop; disks, hashes and arithmetic are on other threads. */
final class ExpertServer implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ExpertServer.class);
    private static final int MOST_FOLLOWS_A_PEER = 256;
    private static final long MOST_SENDING_BYTES = 128 << 20;
    private static final long MOST_COMPUTING_BYTES = 64 << 20;

    /** A request counts as at least so much, which bounds their number too. */
    private static final long LEAST_REQUEST_BYTES = 128 << 10;

    private static final long SEND_MILLIS = 60_000;
    private static final ByteBuffer NOTHING = ByteBuffer.allocate(0);

    private final Vertx vertx;
    private final HolderNetwork network;
    private final @Nullable NodeExperts node;
    private final boolean isLimited;
    private final ExecutorService computing;
    private final Map<Hash256, OfferedExperts> files = new HashMap<>();
    private final Map<FrameStream, OfferedExperts> following = new HashMap<>();

    /** For each peer, so that one that does not read holds up no other. */
    private final Map<NodeId, Long> sendingBytes = new HashMap<>();

    private final AtomicLong computingBytes = new AtomicLong();

    /** @param node null in a process that computes nothing */
    ExpertServer(Vertx vertx, HolderNetwork network, Profile profile, @Nullable NodeExperts node) {
        this.vertx = vertx;
        this.network = network;
        this.node = node;
        isLimited = profile.upload().bytesPerSecond() > 0 || profile.upload().bytesPerSecondPerPeer() > 0;
        computing = Executors.newFixedThreadPool(
                profile.compute().threadCount(),
                Thread.ofPlatform().daemon().name("expert-compute-", 0).factory());
    }

    void accept(FrameStream stream) {
        stream.onClose(() -> unfollow(stream)).onFrame(frame -> {
            switch (frame) {
                case ExpertFrame.FollowExperts wish -> follow(stream, wish);
                case ExpertFrame.RequestExpert request -> send(stream, request);
                case ExpertFrame.RunExpert run -> run(stream, run);
                default -> throw new MalformedException(frame.type() + " is no question");
            }
        });
    }

    private void follow(FrameStream stream, ExpertFrame.FollowExperts wish) {
        OfferedExperts known = following.get(stream);
        if (known != null && !known.root.equals(wish.piecesRoot())) {
            throw new MalformedException("a stream follows one file");
        }
        if (known == null && streamsOf(stream.peer().id(), following.keySet()) >= MOST_FOLLOWS_A_PEER) {
            stream.refuse(ErrorCode.BUSY, "a peer may follow " + MOST_FOLLOWS_A_PEER + " files");
            return;
        }
        OfferedExperts file = files.computeIfAbsent(
                wish.piecesRoot(),
                root -> new OfferedExperts(root, network.store(), node == null ? List::of : node::stages));
        following.put(stream, file);
        file.followers.put(stream, new OfferedExperts.Follower(wish.pieceLength(), null));
        stream.onEnd(stream::reset);
        refresh(file);
    }

    private static long streamsOf(NodeId peer, Set<FrameStream> streams) {
        return streams.stream()
                .filter(stream -> stream.peer().id().equals(peer))
                .count();
    }

    private void unfollow(FrameStream stream) {
        OfferedExperts file = following.remove(stream);
        if (file != null) {
            file.followers.remove(stream);
            if (file.followers.isEmpty()) {
                files.remove(file.root);
            }
            NodeId peer = stream.peer().id();
            if (isLimited && streamsOf(peer, following.keySet()) == 0) {
                network.bus().tell(BusAddresses.UPLOAD_LEFT, new TransferMessage.UploadLeft(uploadName(peer)));
            }
        }
    }

    boolean isFollowed() {
        return !files.isEmpty();
    }

    /** Tells the followers what has changed. */
    void refresh() {
        files.values().forEach(this::refresh);
    }

    private void refresh(OfferedExperts file) {
        if (!file.refreshing) {
            file.refreshing = true;
            vertx.executeBlocking(
                            () -> {
                                file.refresh();
                                return file;
                            },
                            false)
                    .onFailure(failure -> LOG.debug("{}", failure.getMessage()))
                    .onComplete(_ -> {
                        file.refreshing = false;
                        Map.copyOf(file.followers).forEach((stream, follower) -> tell(file, stream, follower));
                    });
        }
    }

    private void tell(OfferedExperts file, FrameStream stream, OfferedExperts.Follower follower) {
        OfferedExperts.Held held = file.held();
        // Margins fit one piece length, and the same content can be cut differently.
        ExpertFrame.ExpertsHeld now = held == null || held.file().pieceLength() != follower.pieceLength()
                ? new ExpertFrame.ExpertsHeld("", NOTHING, NOTHING)
                : new ExpertFrame.ExpertsHeld(
                        node != null && network.isColleague(stream.peer()) ? node.order() : "",
                        ByteBuffer.wrap(held.inMemory().toByteArray()),
                        ByteBuffer.wrap(held.onDisk().toByteArray()));
        if (!now.equals(follower.told()) && !stream.isFull()) {
            file.followers.replace(stream, new OfferedExperts.Follower(follower.pieceLength(), now));
            stream.send(now);
        }
    }

    private static @Nullable ExpertId idIn(OfferedExperts.@Nullable Held held, int layer, int expert) {
        return held != null
                        && held.registry().layers().contains(layer)
                        && expert < held.registry().expertsPerLayer()
                ? new ExpertId(layer, expert)
                : null;
    }

    private void send(FrameStream stream, ExpertFrame.RequestExpert request) {
        OfferedExperts file = files.get(request.piecesRoot());
        OfferedExperts.Held held = file == null ? null : file.held();
        ExpertId id = idIn(held, request.layer(), request.expert());
        if (file == null
                || held == null
                || id == null
                || streamsOf(stream.peer().id(), file.followers.keySet()) == 0) {
            stream.refuse(ErrorCode.NOT_FOUND, "no such expert is here, or its file is not followed");
            return;
        }
        long bytes = HolderClient.proofs(held.file(), held.registry(), id).stream()
                .mapToLong(RangeProof::wireBytes)
                .sum();
        long counted = Math.max(LEAST_REQUEST_BYTES, bytes);
        NodeId peer = stream.peer().id();
        long all = sendingBytes.values().stream().mapToLong(Long::longValue).sum();
        if (all >= MOST_SENDING_BYTES || sendingBytes.getOrDefault(peer, 0L) >= MOST_SENDING_BYTES / 2) {
            stream.refuse(ErrorCode.BUSY, "too many experts are being sent");
            return;
        }
        sendingBytes.merge(peer, counted, Long::sum);
        long timer = vertx.setTimer(SEND_MILLIS, _ -> stream.reset());
        inTurn(
                        peer,
                        bytes,
                        () -> vertx.executeBlocking(() -> file.pack(held, id, Math.toIntExact(bytes)), false)
                                .onFailure(_ -> stream.refuse(ErrorCode.NOT_FOUND, id + " is not here"))
                                .compose(packed -> send(stream, packed)))
                .onComplete(_ -> network.context().runOnContext(_ -> {
                    vertx.cancelTimer(timer);
                    sendingBytes.computeIfPresent(peer, (_, before) -> before == counted ? null : before - counted);
                }));
    }

    /** Experts count against the upload limits as pieces do. */
    private Future<?> inTurn(NodeId peer, long bytes, Supplier<Future<?>> sending) {
        if (!isLimited) {
            return sending.get();
        }
        return network.bus()
                .ask(BusAddresses.ASK_UPLOAD, new TransferMessage.AskUpload(uploadName(peer), bytes))
                .compose(turn -> sending.get()
                        .andThen(_ -> network.bus()
                                .tell(BusAddresses.UPLOAD_SENT, new TransferMessage.UploadSent(turn.ticket()))));
    }

    private static String uploadName(NodeId peer) {
        return "experts for " + peer.toHex();
    }

    private static Future<Void> send(FrameStream stream, OfferedExperts.Packed packed) {
        ByteBuffer bytes = packed.bytes().bytes();
        var sent = new ArrayList<Future<Void>>();
        for (int at = 0; at < bytes.limit(); at += ExpertFrame.ExpertData.MAX_BYTES) {
            sent.add(stream.send(new ExpertFrame.ExpertData(
                    packed.fromMemory(),
                    bytes.slice(at, Math.min(ExpertFrame.ExpertData.MAX_BYTES, bytes.limit() - at)))));
        }
        return Future.join(sent).andThen(_ -> packed.bytes().release()).compose(_ -> stream.end());
    }

    private void run(FrameStream stream, ExpertFrame.RunExpert run) {
        OfferedExperts file = following.get(stream);
        if (file == null || !network.isColleague(stream.peer())) {
            stream.refuse(
                    ErrorCode.NOT_ALLOWED,
                    "experts are computed for members that may compute, on a stream that follows their file");
            return;
        }
        if (stream.isFull()) {
            return; // The peer does not read its answers, and its deadline covers this.
        }
        ExpertId id = idIn(file.held(), run.layer(), run.expert());
        long counted = Math.max(LEAST_REQUEST_BYTES, run.rows().remaining());
        if (id == null || computingBytes.get() > MOST_COMPUTING_BYTES) {
            stream.send(new ExpertFrame.ExpertResult(run.number(), NOTHING));
            return;
        }
        computingBytes.addAndGet(counted);
        computing.execute(() -> {
            stream.send(new ExpertFrame.ExpertResult(run.number(), compute(file, id, Frame.toFloats(run.rows()))));
            computingBytes.addAndGet(-counted);
        });
    }

    private static ByteBuffer compute(OfferedExperts file, ExpertId id, float[] rows) {
        try {
            for (HeldStage stage : file.stages()) {
                float[] result = stage.runResident(id, rows);
                if (result != null) {
                    return Frame.floats(result, 0, result.length);
                }
            }
        } catch (RuntimeException failure) {
            LOG.debug("{} was not computed: {}", id, failure.getMessage());
        }
        return NOTHING;
    }

    /** A follower hears of a reset stream at once, and of a closed connection perhaps never. */
    @Override
    public void close() {
        List.copyOf(following.keySet()).forEach(FrameStream::reset);
        computing.shutdown();
    }
}
