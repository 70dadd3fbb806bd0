package shoal.verticles.torrent;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Backoff;
import shoal.codec.base.ByteWriter;
import shoal.core.bittorrent.PeerMessage;
import shoal.verticles.driver.StateMachineDriver;

/**
 * Fetches something in chunks that only a hash of the whole can check: the info dictionary, or a piece layer. All chunks come from one
 * peer, so that a wrong hash has one culprit; a peer that refuses or stalls is followed by the next.
 */
final class OnePeerFetch {
    private static final int WINDOW = 16;
    private static final long STALL_NANOS = 5_000_000_000L;
    private static final Backoff TURNS = Backoff.of(Duration.ofSeconds(20), Duration.ofSeconds(640));
    private static final long PAUSE_NANOS = 5_000_000_000L;
    private static final long BAN_NANOS = 600_000_000_000L;

    interface Subject {
        /** What it is called in a message. */
        String name();

        /** 0 if this peer cannot be asked. */
        int chunkCount(PeerSession peer);

        PeerMessage request(PeerSession peer, int chunk);

        /** On a worker. */
        boolean isRight(byte[] whole);
    }

    private final TorrentSwarm swarm;
    private final Subject subject;
    private final Promise<byte[]> result = Promise.promise();
    private final Map<PeerSession, Long> pausedUntil = new HashMap<>();
    private final SortedMap<Integer, byte[]> chunks = new TreeMap<>();
    private @Nullable PeerSession peer;
    private int count;
    private int asked;
    private long heardNanos;
    private long begunNanos;
    private int expiredTurns;

    OnePeerFetch(TorrentSwarm swarm, Subject subject) {
        this.swarm = swarm;
        this.subject = subject;
    }

    Future<byte[]> result() {
        return result.future();
    }

    boolean isBusy() {
        return peer != null;
    }

    /** A peer that trickles could keep the others waiting for most of an hour. The turns double, so a slow line finishes too. */
    void tick(long nowNanos) {
        PeerSession slow = peer;
        if (slow != null
                && nowNanos - begunNanos > TURNS.nanos(expiredTurns)
                && swarm.connections.sessions().stream()
                        .anyMatch(other -> other != slow && subject.chunkCount(other) > 0)) {
            expiredTurns++;
            giveUp(slow);
        }
        askOn();
    }

    /** Moves to the next peer if none is being asked, or the current one has stalled. */
    void askOn() {
        long now = StateMachineDriver.nowNanos();
        if (peer != null && chunks.size() < count && now - heardNanos > STALL_NANOS) {
            giveUp(peer);
        }
        if (peer != null || result.future().isComplete()) {
            return;
        }
        // Peers that have not failed yet come first.
        swarm.connections.sessions().stream()
                .filter(each -> subject.chunkCount(each) > 0 && now >= pausedUntil.getOrDefault(each, now))
                .min(Comparator.comparingLong(each -> pausedUntil.getOrDefault(each, Long.MIN_VALUE)))
                .ifPresent(chosen -> {
                    peer = chosen;
                    count = subject.chunkCount(chosen);
                    asked = 0;
                    heardNanos = now;
                    begunNanos = now;
                    ask(chosen);
                });
    }

    private void ask(PeerSession from) {
        while (asked < count && asked - chunks.size() < WINDOW) {
            from.wire.send(subject.request(from, asked++));
        }
    }

    void arrived(PeerSession from, int chunk, byte[] data) {
        if (from != peer || chunk >= asked || chunks.putIfAbsent(chunk, data) != null) {
            return;
        }
        heardNanos = StateMachineDriver.nowNanos();
        ask(from);
        if (chunks.size() == count) {
            var whole = new ByteWriter();
            chunks.values().forEach(whole::putBytes);
            byte[] bytes = whole.toBytes();
            swarm.network
                    .vertx
                    .executeBlocking(() -> subject.isRight(bytes), false)
                    .otherwise(false)
                    .onSuccess(right -> checked(from, bytes, right));
        }
    }

    private void checked(PeerSession from, byte[] bytes, boolean right) {
        peer = null;
        chunks.clear();
        if (right) {
            result.tryComplete(bytes);
            return;
        }
        String why = "its " + subject.name() + " does not match the hash";
        swarm.network.log.warn("[TORRENT] dropped {}: {}", from, why);
        swarm.connections.ban(from, why, StateMachineDriver.nowNanos() + BAN_NANOS);
        askOn();
    }

    void rejected(PeerSession from) {
        giveUp(from);
        askOn();
    }

    void left(PeerSession from) {
        rejected(from);
        pausedUntil.remove(from);
    }

    private void giveUp(PeerSession from) {
        if (from == peer && chunks.size() < count) {
            pausedUntil.put(from, StateMachineDriver.nowNanos() + PAUSE_NANOS);
            peer = null;
            chunks.clear();
        }
    }
}
