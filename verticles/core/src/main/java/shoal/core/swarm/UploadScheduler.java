package shoal.core.swarm;

import static shoal.codec.base.Bounds.requireRange;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.StateMachine;

/**
 * Decides which request is answered next. Each requester gets the same share of bytes, however many it requests
 * (start-time fair queueing: Goyal, Vin and Cheng, 1996), within the per-peer and total rate limits. Only as much is
 * read from disk as the transport can send in a short time, because data that it holds cannot be cancelled. Requests
 * beyond the bounded queues are refused.
 *
 * <p>A limited number of requesters hold slots and are served at once, since a trickle to every peer would complete
 * none. An idle requester loses its slot. When others wait, the oldest holder yields to the longest waiter. There is no
 * tit-for-tat, so every slot acts like BitTorrent's optimistic unchoke.
 */
public final class UploadScheduler implements StateMachine<UploadScheduler.Input, UploadScheduler.Effect> {
    private static final long SENDING_NANOS = 500_000_000L;
    private static final long DRAIN_NANOS = 50_000_000L;
    private static final long FIRST_SENDING_BYTES = 8L << 20;
    private static final long LEAST_SENDING_BYTES = 1L << 20;

    /**
     * A requester that reads nothing for this long is dropped. Even a slow one, which asks for one piece at a time,
     * reads 64 KiB sooner.
     */
    static final long STUCK_NANOS = 30_000_000_000L;

    /**
     * Tuning parameters.
     *
     * @param bytesPerSecond the total rate limit, or {@link #UNLIMITED}
     * @param bytesPerSecondPerPeer the rate limit per requester, or {@link #UNLIMITED}
     * @param burstBytes how much may go out at once after a pause
     * @param maxQueuedRequests the most waiting requests per requester
     * @param maxQueuedBytes the most waiting bytes per requester
     * @param maxSendingBytes the most bytes that are read but not yet sent; one request may always be sent
     * @param maxSendingBytesPerPeer the same limit per requester
     * @param maxPeers the most requesters known at once
     * @param slots the most requesters served at once
     * @param slotNanos how long a slot is kept while others wait
     */
    public record Settings(
            long bytesPerSecond,
            long bytesPerSecondPerPeer,
            long burstBytes,
            int maxQueuedRequests,
            long maxQueuedBytes,
            long maxSendingBytes,
            long maxSendingBytesPerPeer,
            int maxPeers,
            int slots,
            long slotNanos) {
        public static final long UNLIMITED = RateLimit.UNLIMITED;
        public static final Settings DEFAULT = new Settings(
                UNLIMITED, UNLIMITED, 256 * 1024, 1024, 64L << 20, 48L << 20, 12L << 20, 1024, 32, 5_000_000_000L);

        public Settings {
            requireRange("bytes per second", bytesPerSecond, 1, UNLIMITED);
            requireRange("bytes per second and peer", bytesPerSecondPerPeer, 1, UNLIMITED);
            requireRange("slots", slots, 1, 1 << 20);
            requireRange("slot time", slotNanos, 1, Long.MAX_VALUE / 4);
            requireRange("burst", burstBytes, 0, 1L << 30);
            requireRange("queued requests", maxQueuedRequests, 1, 1 << 20);
            requireRange("queued bytes", maxQueuedBytes, 1, Long.MAX_VALUE);
            requireRange("sending bytes", maxSendingBytes, 1, Long.MAX_VALUE);
            requireRange("sending bytes per peer", maxSendingBytesPerPeer, 1, Long.MAX_VALUE);
            requireRange("peers", maxPeers, 1, 1 << 20);
        }

        public Settings withBytesPerSecond(long rate) {
            return withBytesPerSecond(rate, bytesPerSecondPerPeer);
        }

        public Settings withBytesPerSecond(long rate, long ratePerPeer) {
            return new Settings(
                    rate,
                    ratePerPeer,
                    burstBytes,
                    maxQueuedRequests,
                    maxQueuedBytes,
                    maxSendingBytes,
                    maxSendingBytesPerPeer,
                    maxPeers,
                    slots,
                    slotNanos);
        }
    }

    /** An event. The driver numbers requests; a number is used once. */
    public sealed interface Input {
        /** A requester asks for bytes, at most 1 GiB. */
        record Requested(PeerKey peer, long request, long bytes) implements Input {
            public Requested {
                requireRange("bytes", bytes, 1, 1 << 30);
            }
        }

        /** A requester no longer wants an answer. This has no effect once it is being sent. */
        record Withdrawn(PeerKey peer, long request) implements Input {}

        /** The transport has taken a part of an answer: its requester reads. */
        record Taken(PeerKey peer) implements Input {}

        /** An answer has been handed to the transport, or could not be. */
        record Sent(PeerKey peer, long request) implements Input {}

        record PeerLeft(PeerKey peer) implements Input {}

        record Tick() implements Input {}
    }

    /**
     * An action for the driver. Each request is sent or refused, unless it is withdrawn or its requester has left or is
     * dropped.
     */
    public sealed interface Effect {
        /** Read the bytes and send them, then report {@link Input.Sent}. */
        record Send(PeerKey peer, long request) implements Effect {}

        /** Too much is queued: say so to the requester. */
        record Refuse(PeerKey peer, long request) implements Effect {}

        /**
         * Close the streams of a requester that does not read, and free its pending data. The scheduler has forgotten
         * it.
         */
        record Drop(PeerKey peer) implements Effect {}
    }

    private record Waiting(long request, long bytes) {}

    private static final class Requester {
        final PeerKey key;
        final ArrayDeque<Waiting> queue = new ArrayDeque<>();
        final Map<Long, Long> sending = new HashMap<>();
        long queuedBytes;
        long sendingBytes;
        long takenNanos; // When it last read, or when sending to it began.
        final RateLimit limit;
        long finish; // The end of its last answer, in virtual bytes.
        boolean hasSlot;
        long sinceNanos; // When it got its slot, or began to wait for one.

        Requester(PeerKey key, RateLimit limit) {
            this.key = key;
            this.limit = limit;
        }
    }

    private final Settings settings;
    private final Map<PeerKey, Requester> requesters = new TreeMap<>();
    private final List<Effect> effects = new ArrayList<>();
    private long virtualBytes;
    private long sendingBytes;
    private final RateLimit limit;
    private int slotsTaken;
    private double drainedPerNano; // The transport's measured rate, or 0 if unknown.
    private long drainedSinceNanos;
    private long drainedBytes;
    private long deadline = Long.MAX_VALUE;

    public UploadScheduler(Settings settings) {
        this.settings = settings;
        limit = new RateLimit(settings.bytesPerSecond, settings.burstBytes);
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        limit.spend(0, nowNanos); // The limiter's idle time starts with the first input.
        switch (input) {
            case Input.Requested(PeerKey peer, long request, long bytes) -> enqueue(peer, request, bytes, nowNanos);
            case Input.Withdrawn(PeerKey peer, long request) -> withdraw(peer, request);
            case Input.Taken(PeerKey peer) -> taken(peer, nowNanos);
            case Input.Sent(PeerKey peer, long request) -> {
                taken(peer, nowNanos);
                sent(peer, request, nowNanos);
            }
            case Input.PeerLeft(PeerKey peer) -> leave(peer);
            case Input.Tick() -> {}
        }
        send(nowNanos);
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return deadline;
    }

    /** Requests waiting, of all requesters. */
    public int queued() {
        return requesters.values().stream().mapToInt(r -> r.queue.size()).sum();
    }

    private void enqueue(PeerKey peer, long request, long bytes, long nowNanos) {
        Requester requester = requesters.get(peer);
        if (requester == null) {
            if (requesters.size() >= settings.maxPeers) {
                effects.add(new Effect.Refuse(peer, request));
                return;
            }
            requester = new Requester(peer, new RateLimit(settings.bytesPerSecondPerPeer, settings.burstBytes));
            requesters.put(peer, requester);
        }
        boolean full = requester.queue.size() >= settings.maxQueuedRequests
                || !requester.queue.isEmpty() && requester.queuedBytes + bytes > settings.maxQueuedBytes;
        if (full) {
            effects.add(new Effect.Refuse(peer, request));
            return;
        }
        if (requester.queue.isEmpty() && !requester.hasSlot) {
            requester.sinceNanos = nowNanos;
        }
        requester.queue.add(new Waiting(request, bytes));
        requester.queuedBytes += bytes;
    }

    private void withdraw(PeerKey peer, long request) {
        Requester requester = requesters.get(peer);
        if (requester == null) {
            return;
        }
        requester.queue.removeIf(waiting -> {
            if (waiting.request != request) {
                return false;
            }
            requester.queuedBytes -= waiting.bytes;
            return true;
        });
        forgetIfIdle(requester);
    }

    private void taken(PeerKey peer, long nowNanos) {
        Requester requester = requesters.get(peer);
        if (requester != null) {
            requester.takenNanos = nowNanos;
        }
    }

    private void sent(PeerKey peer, long request, long nowNanos) {
        Requester requester = requesters.get(peer);
        Long bytes = requester == null ? null : requester.sending.remove(request);
        if (requester == null || bytes == null) {
            return;
        }
        requester.sendingBytes -= bytes;
        sendingBytes -= bytes;
        drained(bytes, nowNanos);
        forgetIfIdle(requester);
    }

    private void drained(long bytes, long nowNanos) {
        drainedBytes += bytes;
        long nanos = nowNanos - drainedSinceNanos;
        if (nanos >= DRAIN_NANOS) {
            double now = (double) drainedBytes / nanos;
            drainedPerNano = drainedPerNano == 0 ? now : (drainedPerNano + now) / 2;
            drainedBytes = 0;
            drainedSinceNanos = nowNanos;
        }
    }

    /** Returns what the transport sends in half a second, within the configured limit. */
    private long maxSendingBytes() {
        long most = drainedPerNano == 0
                ? FIRST_SENDING_BYTES
                : Math.max(LEAST_SENDING_BYTES, (long) (drainedPerNano * SENDING_NANOS));
        return Math.min(most, settings.maxSendingBytes);
    }

    private void leave(PeerKey peer) {
        Requester requester = requesters.remove(peer);
        if (requester != null) {
            letGo(requester);
        }
    }

    private void letGo(Requester requester) {
        sendingBytes -= requester.sendingBytes;
        slotsTaken -= requester.hasSlot ? 1 : 0;
    }

    private void dropStuck(long nowNanos) {
        requesters.values().removeIf(requester -> {
            if (requester.sending.isEmpty()) {
                return false;
            }
            if (nowNanos - requester.takenNanos < STUCK_NANOS) {
                deadline = Math.min(deadline, requester.takenNanos + STUCK_NANOS);
                return false;
            }
            letGo(requester);
            effects.add(new Effect.Drop(requester.key));
            return true;
        });
    }

    /** A requester that has had its share and asks again at once keeps its place in virtual time. */
    private void forgetIfIdle(Requester requester) {
        if (requester.queue.isEmpty()
                && requester.sending.isEmpty()
                && requester.finish <= virtualBytes
                && requester.limit.isUnlimited()) {
            leave(requester.key);
        }
    }

    private void send(long nowNanos) {
        deadline = Long.MAX_VALUE;
        dropStuck(nowNanos);
        giveSlots(nowNanos);
        while (true) {
            Requester next = next(nowNanos);
            if (next == null) {
                return;
            }
            if (!limit.isFree(nowNanos)) {
                deadline = Math.min(deadline, limit.freeAtNanos(nowNanos));
                return;
            }
            Waiting waiting = next.queue.removeFirst();
            next.queuedBytes -= waiting.bytes;
            if (next.sending.isEmpty()) {
                next.takenNanos = nowNanos;
                deadline = Math.min(deadline, nowNanos + STUCK_NANOS);
            }
            next.sending.put(waiting.request, waiting.bytes);
            next.sendingBytes += waiting.bytes;
            if (sendingBytes == 0) {
                drainedSinceNanos = nowNanos;
                drainedBytes = 0;
            }
            sendingBytes += waiting.bytes;
            virtualBytes = Math.max(virtualBytes, next.finish);
            next.finish = virtualBytes + waiting.bytes;
            limit.spend(waiting.bytes, nowNanos);
            next.limit.spend(waiting.bytes, nowNanos);
            effects.add(new Effect.Send(next.key, waiting.request));
        }
    }

    private void giveSlots(long nowNanos) {
        int waiting = 0;
        for (Requester requester : requesters.values()) {
            if (requester.hasSlot && requester.queue.isEmpty() && requester.sending.isEmpty()) {
                requester.hasSlot = false;
                slotsTaken--;
            }
            waiting += !requester.hasSlot && !requester.queue.isEmpty() ? 1 : 0;
        }
        while (waiting > 0) {
            if (slotsTaken >= settings.slots) {
                Requester longest = oldest(true);
                if (longest == null) {
                    return;
                }
                if (nowNanos - longest.sinceNanos < settings.slotNanos) {
                    deadline = Math.min(deadline, longest.sinceNanos + settings.slotNanos);
                    return;
                }
                longest.hasSlot = false;
                longest.sinceNanos = nowNanos;
                slotsTaken--;
            }
            Requester next = oldest(false);
            if (next == null) {
                return;
            }
            next.hasSlot = true;
            next.sinceNanos = nowNanos;
            slotsTaken++;
            waiting--;
        }
    }

    /** Returns the requester that has held its slot longest, or has waited longest for one. */
    private @Nullable Requester oldest(boolean hasSlot) {
        @Nullable Requester oldest = null;
        for (Requester requester : requesters.values()) {
            boolean counts = requester.hasSlot == hasSlot && (hasSlot || !requester.queue.isEmpty());
            if (counts && (oldest == null || requester.sinceNanos < oldest.sinceNanos)) {
                oldest = requester;
            }
        }
        return oldest;
    }

    /** The requester whose next answer would begin first in virtual time; null if none may begin. */
    private @Nullable Requester next(long nowNanos) {
        @Nullable Requester best = null;
        @Nullable Requester idle = null; // The best requester with nothing in flight.
        for (Requester requester : requesters.values()) {
            Waiting waiting = requester.queue.peekFirst();
            if (waiting == null
                    || !requester.hasSlot
                    || !requester.sending.isEmpty()
                            && requester.sendingBytes + waiting.bytes > settings.maxSendingBytesPerPeer) {
                continue;
            }
            if (!requester.limit.isFree(nowNanos)) {
                deadline = Math.min(deadline, requester.limit.freeAtNanos(nowNanos));
                continue;
            }
            if (isBefore(requester, best)) {
                best = requester;
            }
            if (requester.sending.isEmpty() && isBefore(requester, idle)) {
                idle = requester;
            }
        }
        if (best == null || fits(best, maxSendingBytes())) {
            return best; // Small requests must not starve a large one that is next.
        }
        // A requester that does not read must not block the others.
        return idle != null && fits(idle, settings.maxSendingBytes) ? idle : null;
    }

    private boolean isBefore(Requester requester, @Nullable Requester other) {
        return other == null || Math.max(virtualBytes, requester.finish) < Math.max(virtualBytes, other.finish);
    }

    private boolean fits(Requester requester, long most) {
        return sendingBytes == 0 || sendingBytes + requester.queue.getFirst().bytes <= most;
    }
}
