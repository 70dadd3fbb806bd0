package shoal.verticles.piecefetcher;

import io.vertx.core.Future;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.codec.wire.Urgency;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/**
 * Tells the connected machines how urgent this one's work is, and hears the same from them. A machine's word holds as long as its
 * stream, so one that dies holds up nobody, and a swarm at rest sends nothing. One event loop.
 */
final class TransferPriorityGossip {
    private final PeerNetwork peers;
    private final Consumer<Set<Urgency>> listener;
    private final Map<PeerConnection, Future<FrameStream>> told = new HashMap<>();
    private final Map<FrameStream, Set<Urgency>> heard = new HashMap<>();
    private Set<Urgency> own = Set.of();
    private Set<Urgency> all = Set.of();

    /** @param listener is told {@link #all} at each change */
    TransferPriorityGossip(PeerNetwork peers, Consumer<Set<Urgency>> listener) {
        this.peers = peers;
        this.listener = listener;
    }

    void start() {
        peers.onStream(StreamKind.WORK, this::hear);
        peers.onPeer(this::tell);
    }

    /** What this machine and its peers are doing. */
    Set<Urgency> all() {
        return all;
    }

    /** Replaces what this machine is doing. */
    void does(Set<Urgency> work) {
        if (work.equals(own)) {
            return;
        }
        own = Set.copyOf(work);
        if (own.isEmpty()) {
            told.values().forEach(stream -> stream.onSuccess(FrameStream::end));
            told.clear();
        } else {
            peers.connected().onSuccess(connected -> connected.forEach(this::tell));
        }
        sum();
    }

    private void tell(PeerConnection peer) {
        boolean listens = peer.right().includes(Right.FILES) && (peer.is(Role.NODE) || peer.is(Role.COORDINATOR));
        if (own.isEmpty() || !listens) {
            return;
        }
        if (!told.containsKey(peer)) {
            Future<FrameStream> opened = peer.open(StreamKind.WORK);
            told.put(peer, opened);
            opened.onFailure(_ -> told.remove(peer, opened))
                    .onSuccess(stream -> stream.onClose(() -> told.remove(peer, opened))
                            .onFrame(_ -> stream.reset())); // It refuses while it starts, and is told the next change.
        }
        var work = new PieceFrame.Work(own);
        if (told.get(peer) instanceof Future<FrameStream> opened) {
            opened.onSuccess(stream -> stream.send(work));
        }
    }

    private void hear(FrameStream stream) {
        stream.onEnd(() -> {
            forget(stream);
            stream.end();
        });
        stream.onClose(() -> forget(stream));
        stream.onFrame(frame -> {
            if (frame instanceof PieceFrame.Work(Set<Urgency> work)) {
                heard.put(stream, work);
                sum();
            }
        });
    }

    private void forget(FrameStream stream) {
        heard.remove(stream);
        sum();
    }

    private void sum() {
        Set<Urgency> now = EnumSet.noneOf(Urgency.class);
        now.addAll(own);
        heard.values().forEach(now::addAll);
        if (!now.equals(all)) {
            all = Set.copyOf(now);
            listener.accept(all);
        }
    }
}
