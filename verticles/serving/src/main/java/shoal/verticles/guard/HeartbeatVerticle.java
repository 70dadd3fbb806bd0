package shoal.verticles.guard;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.VerticleBase;
import io.vertx.core.net.NetServerOptions;
import io.vertx.core.net.NetSocket;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.command.Command;
import shoal.codec.wire.Availability;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.LivenessFrame;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.serving.Leases;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/**
 * Answers the coordinators' heartbeats, holds the tripwires by which they notice this process's death, and has the node drained when
 * the machine is to rest or to end. Its event loop never computes.
 */
public final class HeartbeatVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(HeartbeatVerticle.class);
    private static final int MAX_WIRES = 1024;

    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final Role role;
    /** The watching coordinators, and the number of the last beat of each. */
    private final Map<FrameStream, Integer> watchers = new HashMap<>();

    private final Map<FrameStream, Hash256> models = new HashMap<>();
    private final Set<NetSocket> wires = new HashSet<>();
    private final Leases leases = new Leases();
    private Availability availability = Availability.WORKING;
    private Epoch newest = Epoch.FIRST;
    private int wirePort;
    private boolean restsForDrain;
    private @Nullable Promise<Boolean> handingOver;

    public HeartbeatVerticle(PeerNetwork endpoint, CommandBus bus, Profile profile, Role role) {
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
        this.role = role;
    }

    @Override
    public Future<?> start() {
        bus.answerLocally(BusAddresses.LEAVE, _ -> handOver(Availability.LEAVING));
        bus.listen(BusAddresses.DRAIN_LAYERS, this::drain);
        return layWire().onComplete(_ -> {
            endpoint.onStream(StreamKind.WATCH, this::serve);
            if (role == Role.NODE) {
                bus.broadcast(endpoint.nodeId(), new Command.NodeReady());
            }
        });
    }

    // ----------------------------------------------------------------------------------------- trip-wires

    /** Without one, beats alone tell that this process is alive. */
    private Future<?> layWire() {
        var options =
                new NetServerOptions().setHost(profile.quic().host()).setPort(0).setTcpKeepAlive(true);
        return vertx.createNetServer(options)
                .connectHandler(this::hold)
                .listen()
                .onSuccess(server -> wirePort = server.actualPort())
                .otherwise(failure -> {
                    LOG.warn(
                            "no trip-wire, so other machines will notice a crash here later: {}", failure.getMessage());
                    return null;
                });
    }

    /** Says nothing and takes nothing. */
    private void hold(NetSocket wire) {
        if (wires.size() >= MAX_WIRES) {
            wire.close();
            return;
        }
        wires.add(wire);
        wire.handler(_ -> wire.close());
        wire.closeHandler(_ -> wires.remove(wire));
        wire.exceptionHandler(_ -> {});
    }

    // ---------------------------------------------------------------------------------------------- beats

    private void serve(FrameStream stream) {
        var replies = new ArrayList<Frame>(); // A lease shares its datagram with the heartbeat that follows.
        stream.onFrame(frame -> {
            boolean fromAbove = mayWatch(stream.peer());
            switch (frame) {
                case LivenessFrame.Beat heartbeat
                when fromAbove -> {
                    newest = heartbeat.epoch().compareTo(newest) > 0 ? heartbeat.epoch() : newest;
                    watchers.put(stream, heartbeat.number());
                    replies.add(new LivenessFrame.BeatBack(heartbeat.number(), newest, availability, wirePort));
                    stream.send(List.copyOf(replies));
                    replies.clear();
                }
                case LivenessFrame.AskLease ask
                when fromAbove -> {
                    replies.clear();
                    replies.add(leases.answer(stream.peer().id(), ask, System.nanoTime()));
                    if (models.put(stream, ask.model()) == null) {
                        bus.tell(BusAddresses.WATCHED, Set.copyOf(models.values()));
                    }
                }
                case LivenessFrame.Relieved relieved when fromAbove -> relieved(relieved.epoch());
                case LivenessFrame.Rest rest -> rest(stream, rest.rest());
                case LivenessFrame.Beat _, LivenessFrame.AskLease _, LivenessFrame.Relieved _ ->
                    stream.refuse(ErrorCode.NOT_ALLOWED, "coordinators of this cluster alone may watch.");
                default -> stream.refuse(ErrorCode.UNSUPPORTED, "beats are taken here, not " + frame.type());
            }
        });
        stream.onEnd(() -> {
            if (watchers.containsKey(stream)) {
                stream.end();
            }
        });
        stream.onClose(() -> {
            watchers.remove(stream);
            if (models.remove(stream) != null) {
                bus.tell(BusAddresses.WATCHED, Set.copyOf(models.values()));
            }
            if (watchers.isEmpty()) {
                done(true); // The coordinator that gave the work is gone.
            }
        });
    }

    private boolean mayWatch(PeerConnection peer) {
        return peer.is(Role.COORDINATOR)
                && peer.cluster().equals(profile.cluster().name());
    }

    private void answer(FrameStream stream, int number) {
        stream.send(new LivenessFrame.BeatBack(number, newest, availability, wirePort));
    }

    // ------------------------------------------------------------------------------------------- handing over

    /** @return whether it was handed over in time, or there was none */
    private Future<Boolean> handOver(Availability next) {
        announce(next);
        if (watchers.isEmpty()) {
            return Future.succeededFuture(true);
        }
        Promise<Boolean> promise = Promise.promise();
        handingOver = promise;
        long timer = vertx.setTimer(Math.max(1, profile.cluster().drainSeconds() * 1000L), _ -> {
            if (promise.tryComplete(false)) {
                LOG.warn(
                        "no other node took this node's work over within {} s",
                        profile.cluster().drainSeconds());
            }
        });
        return promise.future().onComplete(_ -> vertx.cancelTimer(timer));
    }

    /** A drain that is called off does not end a rest that the user has asked for. */
    private void drain(boolean drains) {
        if (drains && availability == Availability.WORKING) {
            restsForDrain = true;
            announce(Availability.RESTING);
        } else if (!drains && restsForDrain && availability == Availability.RESTING) {
            announce(Availability.WORKING);
        }
    }

    private void announce(Availability next) {
        availability = next;
        done(false);
        List.copyOf(watchers.entrySet()).forEach(watcher -> answer(watcher.getKey(), watcher.getValue()));
    }

    /** A coordinator with an older epoch than another one may give no more work. */
    private void relieved(Epoch epoch) {
        if (epoch.compareTo(newest) >= 0) {
            newest = epoch;
            done(true);
        }
    }

    private void done(boolean relieved) {
        Promise<Boolean> waiting = handingOver;
        handingOver = null;
        if (waiting != null) {
            waiting.tryComplete(relieved);
        }
    }

    // ---------------------------------------------------------------------------------------------- the owner

    private void rest(FrameStream stream, boolean rest) {
        PeerConnection peer = stream.peer();
        if (role != Role.NODE) {
            stream.refuse(ErrorCode.UNSUPPORTED, "a " + role.text() + " computes nothing; only a node can rest.");
            return;
        }
        if (!peer.id().equals(endpoint.nodeId()) && !peer.isLocal()) {
            stream.refuse(
                    ErrorCode.NOT_ALLOWED,
                    "only this machine's owner may: ask from the machine itself, or with its key (--store DIR).");
            return;
        }
        if (availability == Availability.LEAVING) {
            stream.refuse(ErrorCode.BUSY, "this node is on its way out.");
            return;
        }
        LOG.info(rest ? "the owner needs this machine; handing its work over" : "this machine takes work again");
        restsForDrain = false;
        Future<Boolean> handed;
        if (rest) {
            handed = handOver(Availability.RESTING);
        } else {
            announce(Availability.WORKING);
            handed = Future.succeededFuture(true);
        }
        handed.onComplete(done -> stream.send(new LivenessFrame.Rested(availability, done.result()))
                .onComplete(_ -> stream.end()));
    }
}
