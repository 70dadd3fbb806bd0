package shoal.verticles.piecefetcher;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Backoff;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.core.swarm.PeerKey;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/**
 * The peers and servers that may have the file. There is one source per id, with at most one stream, and it is retried
 * with backoff. The owner handles the streams' messages. This class runs on the fetch's context.
 */
final class DownloadSourceList {
    private static final long MILLI = 1_000_000L;
    private static final Backoff RETRIES = Backoff.of(Duration.ofMillis(500), Duration.ofSeconds(16));

    /** So many failures lead to the longest pause. */
    private static final int MANY_FAILURES = 5;

    /** A source whose retry is due within this time has only just disconnected. */
    private static final long SOON_NANOS = 2_000 * MILLI;

    /** What the owner is told. */
    interface Listener {
        /** A stream is open. */
        void talks(DownloadSource source);

        void heard(DownloadSource source, Frame frame);

        /**
         * The stream is gone.
         *
         * @param wasJoined whether the source's pieces were known
         */
        void left(DownloadSource source, boolean wasJoined);
    }

    private final PeerNetwork endpoint;
    private final int max;
    private final Listener listener;
    private final Supplier<@Nullable Metainfo> known;
    private final List<DownloadSource> all = new ArrayList<>();
    private final Map<NodeId, PeerKey> keys = new HashMap<>();
    /** The evicted sources, with the time before which each is not added again. */
    private final Map<NodeId, Long> pausing = new HashMap<>();

    private long nextKey;
    private boolean over;

    /**
     * @param max the most sources at once, which is the connection budget
     * @param known the file's metadata, once that is here
     */
    DownloadSourceList(PeerNetwork endpoint, int max, Listener listener, Supplier<@Nullable Metainfo> known) {
        this.known = known;
        this.endpoint = endpoint;
        this.max = max;
        this.listener = listener;
    }

    /**
     * Adds a peer, or updates the address of a disconnected one. If all places are taken, an unreachable or banned
     * source is evicted.
     */
    void add(Contact contact) {
        if (contact.id().equals(endpoint.nodeId())) {
            return;
        }
        for (DownloadSource source : all) {
            if (contact.id().equals(source.id)) {
                if (source.state == DownloadSource.State.APART) {
                    source.contact = contact;
                }
                return;
            }
        }
        long now = StateMachineDriver.nowNanos();
        pausing.values().removeIf(until -> until <= now);
        if (!pausing.containsKey(contact.id()) && (all.size() < max || giveUpOne(now))) {
            all.add(new DownloadSource(contact, null));
        }
    }

    /**
     * Evicts the source with the latest retry time, unless that is soon, and returns whether it did. Sources that were
     * given by address stay.
     */
    private boolean giveUpOne(long nowNanos) {
        @Nullable DownloadSource last = null;
        for (DownloadSource source : all) {
            boolean mayGo = source.state == DownloadSource.State.APART && source.address == null && source.web == null;
            if (mayGo && source.nextTryNanos > (last == null ? nowNanos + SOON_NANOS : last.nextTryNanos)) {
                last = source;
            }
        }
        if (last == null) {
            return false;
        }
        pausing.put(Objects.requireNonNull(last.id), last.nextTryNanos);
        return all.remove(last);
    }

    /** Adds a peer of which only the address is known. */
    void add(Endpoint address) {
        if (all.size() < max) {
            all.add(new DownloadSource(null, address));
        }
    }

    /** A link's peer. */
    void addStranger(Endpoint address) {
        if (all.size() < max && all.stream().noneMatch(known -> address.equals(known.address))) {
            var source = new DownloadSource(null, address);
            source.stranger = true;
            all.add(source);
        }
    }

    /** Adds a web server. One that is known already learns the torrent's files, and is tried again at once. */
    void add(WebSeedClient web) {
        for (DownloadSource source : all) {
            if (source.web != null && source.web.address().equals(web.address())) {
                if (source.web.takeFilesOf(web)) {
                    drop(source, "not tried yet");
                    source.nextTryNanos = 0;
                }
                return;
            }
        }
        if (all.size() < max) {
            all.add(new DownloadSource(web));
        }
    }

    /** A key that no source has. */
    PeerKey newKey() {
        return new PeerKey(nextKey++);
    }

    /** Whether there are only web seeds, none of which can serve the file. */
    boolean areUselessWebSeeds() {
        return !all.isEmpty() && all.stream().allMatch(source -> source.useless);
    }

    boolean isEmpty() {
        return all.isEmpty();
    }

    /** Returns whether a peer that has not answered yet may still do so. */
    boolean areHopeful() {
        return all.stream().anyMatch(DownloadSource::isHopeful);
    }

    void forEach(Consumer<DownloadSource> action) {
        List.copyOf(all).forEach(action);
    }

    /** Retries the sources whose backoff has ended. */
    void connectDue(long nowNanos) {
        forEach(source -> {
            if (source.state == DownloadSource.State.APART && nowNanos >= source.nextTryNanos) {
                connect(source);
            }
        });
    }

    private void connect(DownloadSource source) {
        source.state = DownloadSource.State.CONNECTING;
        source.lastWord = "does not answer yet";
        source.useless = false;
        WebSeedClient web = source.web;
        if (web != null) {
            source.state = DownloadSource.State.TALKING;
            if (source.key == null) {
                source.key = newKey();
            }
            Context context = Objects.requireNonNull(Vertx.currentContext(), "a fetch has a context");
            source.seed = new WebSeed(web, known, new WebSeed.Listener() {
                @Override
                public void heard(WebSeed seed, Frame frame) {
                    context.runOnContext(_ -> {
                        if (!over && source.seed == seed) {
                            heardWeb(source, frame);
                        }
                    });
                }

                @Override
                public void failed(WebSeed seed, String why, boolean forLong, Duration pause) {
                    context.runOnContext(_ -> {
                        if (!over && source.seed == seed) {
                            source.useless = forLong;
                            source.failures += forLong ? MANY_FAILURES : 0;
                            source.nextTryNanos =
                                    Math.max(source.nextTryNanos, StateMachineDriver.nowNanos() + pause.toNanos());
                            drop(source, why);
                        }
                    });
                }
            });
            listener.talks(source);
            return;
        }
        Contact contact = source.contact;
        Future<PeerConnection> connecting = contact != null
                ? endpoint.connect(contact)
                : source.stranger
                        ? endpoint.connectAsGuest(Objects.requireNonNull(source.address))
                        : endpoint.connect(Objects.requireNonNull(source.address));
        connecting
                .compose(peer -> {
                    source.peer = peer;
                    boolean another = all.stream()
                            .anyMatch(other -> other != source
                                    && peer.id().equals(other.id)
                                    && other.state != DownloadSource.State.APART);
                    if (another || peer.id().equals(endpoint.nodeId())) {
                        return Future.failedFuture("it is here under another address already");
                    }
                    source.id = peer.id();
                    return peer.open(StreamKind.PIECES);
                })
                .onSuccess(stream -> talk(source, stream))
                .onFailure(failure -> {
                    if (over) {
                        source.reset();
                    } else {
                        apart(source, String.valueOf(failure.getMessage()));
                    }
                });
    }

    private void talk(DownloadSource source, FrameStream stream) {
        if (over) {
            stream.reset();
            source.reset();
            return;
        }
        source.state = DownloadSource.State.TALKING;
        source.stream = stream;
        source.lastWord = "has not said what it has";
        source.key = keys.computeIfAbsent(Objects.requireNonNull(source.id), _ -> newKey());
        stream.onClose(() -> {
            if (source.stream == stream) {
                apart(source, "closed the stream");
            }
        });
        stream.lendBulk().onFrame(frame -> {
            if (source.stream == stream && !over) {
                listener.heard(source, frame);
            }
        });
        listener.talks(source);
    }

    private void heardWeb(DownloadSource source, Frame frame) {
        try {
            listener.heard(source, frame);
        } catch (MalformedException wrong) {
            drop(source, String.valueOf(wrong.getMessage()));
        }
    }

    /** Marks a source as disconnected, and schedules its retry with backoff. */
    private void apart(DownloadSource source, String why) {
        boolean wasJoined = source.joined;
        source.reset();
        source.lastWord = why;
        source.nextTryNanos =
                Math.max(source.nextTryNanos, StateMachineDriver.nowNanos() + RETRIES.nanos(source.failures++));
        listener.left(source, wasJoined);
    }

    void drop(DownloadSource source, String why) {
        FrameStream stream = source.stream;
        apart(source, why);
        if (stream != null) {
            stream.reset();
        }
    }

    /** Drops it for the longest pause. */
    void dropForLong(DownloadSource source, String why) {
        source.failures += MANY_FAILURES;
        drop(source, why);
    }

    /** Closes all streams. The listener gets no calls after this. */
    void end() {
        over = true;
        for (DownloadSource source : all) {
            FrameStream stream = source.stream;
            source.reset();
            if (stream != null) {
                stream.reset();
            }
        }
    }

    /** Describes each source and its outcome, for the user. */
    @Override
    public String toString() {
        return all.isEmpty()
                ? "no source is known"
                : all.stream()
                        .limit(8)
                        .map(source -> source + " (" + source.lastWord + ")")
                        .collect(Collectors.joining(", "));
    }
}
