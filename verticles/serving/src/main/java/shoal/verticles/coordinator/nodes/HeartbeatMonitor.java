package shoal.verticles.coordinator.nodes;

import io.vertx.core.Vertx;
import io.vertx.core.net.NetClient;
import io.vertx.core.net.NetClientOptions;
import io.vertx.core.net.NetSocket;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Availability;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.LivenessFrame;
import shoal.codec.wire.StreamKind;
import shoal.core.failover.Liveness;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.DialFailure;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerNetwork;

/**
 * Detects failed nodes, by a stream of heartbeats to each, which waits for nothing else, and a TCP connection that breaks when the
 * node's process dies. One event loop.
 */
public final class HeartbeatMonitor {
    private static final Logger LOG = LoggerFactory.getLogger(HeartbeatMonitor.class);
    private static final int WIRE_TIMEOUT_MILLIS = 1000;
    /** At one beat a second, a lost machine is asked for so long. */
    private static final int MAX_HEARTBEATS_TO_THE_LOST = 600;

    private final Vertx vertx;
    private final PeerNetwork endpoint;
    private final Supplier<Epoch> epoch;
    private final Liveness.Bounds close;
    private final Listener listener;
    private final NetClient wires;
    private final Map<NodeId, Watched> watched = new HashMap<>();
    private Set<NodeId> serving = Set.of();
    private Liveness.Bounds idle = Liveness.Bounds.LOOSE;

    /** Receives the changes. */
    public interface Listener {
        /** @param why to be read behind the node's name */
        void lost(NodeId node, String why);

        /** A node that was lost is there again. */
        void back(NodeId node);

        void availability(NodeId node, Availability availability);

        /** A node knows of an epoch. */
        void heardOf(Epoch epoch);

        /** Comes just before {@link #lost}, if the process is known to have ended. */
        default void ended(NodeId node) {}

        /** What a node is asked with each heartbeat; null for nothing. */
        default LivenessFrame.@Nullable AskLease askLease(boolean answers) {
            return null;
        }

        default void reported(NodeId node, LivenessFrame.Lease lease) {}
    }

    /**
     * @param epoch the newest that was given out here
     * @param close how closely the serving nodes are watched
     */
    public HeartbeatMonitor(
            Vertx vertx, PeerNetwork endpoint, Supplier<Epoch> epoch, Liveness.Bounds close, Listener listener) {
        this.vertx = vertx;
        this.endpoint = endpoint;
        this.epoch = epoch;
        this.close = close;
        this.listener = listener;
        this.wires = vertx.createNetClient(new NetClientOptions().setConnectTimeout(WIRE_TIMEOUT_MILLIS));
    }

    /** Begins to watch a node, if it isn't watched at this address yet. */
    public void over(Contact node) {
        Watched known = watched.get(node.id());
        if (known == null || !known.contact.equals(node)) {
            forget(node.id());
            var begun = new Watched(node);
            watched.put(node.id(), begun);
            begun.start();
        } else {
            known.heartbeatsWhileLost =
                    0; // It has just been heard of, so it must not be given up before its next heartbeat.
        }
    }

    public void forget(NodeId node) {
        Watched known = watched.remove(node);
        if (known != null) {
            known.stop();
        }
    }

    /** Gives a node's lease back too, so that the next leader need not wait for its end. */
    public void release(NodeId node) {
        if (watched.get(node) instanceof Watched known
                && known.stream instanceof FrameStream open
                && listener.askLease(false) instanceof LivenessFrame.AskLease none) {
            open.send(none);
        }
        forget(node);
    }

    /** These are watched closely. @param others as for {@link Liveness#whileIdle} */
    public void serve(Set<NodeId> nodes, Liveness.Bounds others) {
        List<Watched> changed = watched.values().stream()
                .filter(each -> !others.equals(idle)
                        || serving.contains(each.contact.id()) != nodes.contains(each.contact.id()))
                .toList();
        serving = Set.copyOf(nodes);
        idle = others;
        changed.forEach(Watched::tellPace);
    }

    public boolean isLost(NodeId node) {
        Watched known = watched.get(node);
        return known != null && known.lost;
    }

    /** Whether a node is watched, and not lost. */
    boolean isAlive(NodeId node) {
        return watched.get(node) instanceof Watched known && !known.lost;
    }

    public Availability availability(NodeId node) {
        Watched known = watched.get(node);
        return known == null ? Availability.WORKING : known.availability;
    }

    /** Lets a node that wants to leave or to rest do so. */
    public void relieve(NodeId node) {
        Watched known = watched.get(node);
        if (known != null && known.stream != null) {
            known.stream.send(new LivenessFrame.Relieved(epoch.get()));
        }
    }

    /**
     * Another source reports that the process is gone. The bus says so, long after, also of one that was frozen and is there again: while
     * the trip-wire holds, its process lives, and beats tell whether it answers.
     */
    public void ended(NodeId node) {
        Watched known = watched.get(node);
        if (known != null && known.wire == null) {
            known.ended();
        }
    }

    /** A node that has left the roster is lost at once. It gets no more work, and its answers need not wait for its silence. */
    public void removed(NodeId node) {
        if (watched.get(node) instanceof Watched known) {
            if (!known.lost) {
                known.lost = true;
                listener.lost(node, "it was removed from the swarm");
            }
            forget(node);
        }
    }

    public void stop() {
        List.copyOf(watched.keySet()).forEach(this::forget);
    }

    private final class Watched {
        private final Contact contact;
        private final Liveness liveness = new Liveness(close, Liveness.Bounds.LOOSE);
        private final StateMachineDriver<Liveness.Input, Liveness.Effect> driver;
        private Availability availability = Availability.WORKING;
        private @Nullable FrameStream stream;
        private @Nullable NetSocket wire;
        private boolean opening;
        private boolean wiring;
        private boolean broken;
        private boolean stopped;
        private boolean lost;
        private int unreachablePort;
        private int heartbeatsWhileLost;

        Watched(Contact contact) {
            this.contact = contact;
            driver = new StateMachineDriver<>(vertx, liveness, new Liveness.Input.Tick(), this::carryOut);
        }

        void start() {
            tellPace();
            driver.feed(new Liveness.Input.Reached());
        }

        void tellPace() {
            liveness.whileIdle(idle, StateMachineDriver.nowNanos());
            driver.feed(new Liveness.Input.Serves(serving.contains(contact.id())));
        }

        private void carryOut(Liveness.Effect effect) {
            switch (effect) {
                case Liveness.Effect.Beat(int number) -> heartbeat(number);
                case Liveness.Effect.Lost(String why) -> {
                    lost = true;
                    reopen();
                    listener.lost(contact.id(), why);
                }
                case Liveness.Effect.Back() -> {
                    lost = false;
                    heartbeatsWhileLost = 0;
                    listener.back(contact.id());
                }
            }
        }

        private void heartbeat(int number) {
            if (lost && ++heartbeatsWhileLost > MAX_HEARTBEATS_TO_THE_LOST) {
                forget(contact.id());
                return;
            }
            FrameStream open = stream;
            if (open == null) {
                open();
            } else {
                send(open, number);
            }
        }

        private void send(FrameStream to, int number) {
            var heartbeat = new LivenessFrame.Beat(epoch.get(), number);
            LivenessFrame.AskLease ask = listener.askLease(!lost);
            to.send(ask == null ? List.of(heartbeat) : List.of(ask, heartbeat));
        }

        public void ended() {
            if (!lost) {
                listener.ended(contact.id());
            }
            driver.feed(new Liveness.Input.Ended());
        }

        private void open() {
            if (opening) {
                return;
            }
            opening = true;
            endpoint.connect(contact)
                    .compose(peer -> peer.open(StreamKind.WATCH))
                    .onFailure(failure -> {
                        opening = false;
                        LOG.debug("no beats to {}: {}", contact.id().toShortHex(), failure.getMessage());
                    })
                    .onSuccess(opened -> {
                        opening = false;
                        if (stopped) {
                            opened.reset();
                            return;
                        }
                        stream = opened;
                        opened.onClose(() -> stream = stream == opened ? null : stream);
                        opened.onFrame(frame -> heard(opened, frame));
                        send(opened, 0);
                    });
        }

        /** The next beat goes out on a stream of its own. */
        private void reopen() {
            FrameStream open = stream;
            stream = null;
            if (open != null) {
                open.reset();
            }
        }

        private void heard(FrameStream from, Frame frame) {
            if (stopped) {
                return;
            }
            if (frame instanceof LivenessFrame.Lease lease) {
                listener.reported(contact.id(), lease);
                return;
            }
            if (!(frame instanceof LivenessFrame.BeatBack back)) {
                if (frame instanceof ConnectionFrame.Refused) {
                    reopen(); // it may not be wholly up yet
                } else {
                    from.refuse(
                            ErrorCode.UNSUPPORTED, "a coordinator takes answers to beats here, not " + frame.type());
                }
                return;
            }
            listener.heardOf(back.epoch());
            boolean changed = availability != back.availability();
            availability = back.availability();
            driver.feed(new Liveness.Input.Heard(back.number()));
            lay(from, back.wirePort());
            if (changed && !stopped) {
                listener.availability(contact.id(), availability);
            }
        }

        /** Makes the trip-wire. One that broke and is refused now means that nothing listens there any more. */
        private void lay(FrameStream over, int port) {
            String host = over.peer().machineHost();
            if (host == null || port == 0 || wiring || wire != null || port == unreachablePort) {
                return;
            }
            wiring = true;
            wires.connect(port, host)
                    .onFailure(failure -> {
                        wiring = false;
                        boolean refused = DialFailure.of(failure) == DialFailure.REFUSED;
                        if (broken && refused && !stopped) {
                            ended();
                        } else {
                            unreachablePort = port;
                            LOG.debug("no trip-wire to {}: {}", contact.id().toShortHex(), failure.getMessage());
                        }
                        broken = false;
                    })
                    .onSuccess(socket -> {
                        wiring = false;
                        if (stopped) {
                            socket.close();
                            return;
                        }
                        wire = socket;
                        socket.exceptionHandler(_ -> {});
                        socket.closeHandler(_ -> {
                            wire = null;
                            if (!stopped) {
                                broken = true;
                                lay(over, port);
                            }
                        });
                    });
        }

        public void stop() {
            stopped = true;
            driver.stop();
            if (wire != null) {
                wire.close();
            }
            if (stream != null) {
                stream.end();
            }
        }
    }
}
