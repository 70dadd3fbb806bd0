package shoal.verticles.coordinator;

import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Availability;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.StreamKind;
import shoal.core.failover.LeaderElection;
import shoal.core.failover.Liveness;
import shoal.core.lifecycle.ClusterState;
import shoal.core.serving.Coordinator;
import shoal.core.serving.CoordinatorInput;
import shoal.core.serving.EngineInput;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.CoordinatorDiscovery;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.HeartbeatMonitor;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/** Finds the model's other coordinators, carries the journal between the leader and its standbys, and watches the leader. One event loop. */
final class JournalReplicationStreams implements HeartbeatMonitor.Listener {
    private static final Logger LOG = LoggerFactory.getLogger(JournalReplicationStreams.class);

    /** In a large swarm the DHT is needed only to find roles with a profile, and each lookup brings a signed record of every member. */
    private static final long ROLE_LOOKUP_NANOS = Duration.ofMinutes(2).toNanos();

    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final CoordinatorDriver driver;
    private final HeartbeatMonitor watch;

    /** The streams by which this coordinator has asked others for their journals. */
    private final Map<NodeId, FrameStream> asked = new HashMap<>();

    private final Set<NodeId> asking = new HashSet<>();
    private final Map<NodeId, FrameStream> followers = new HashMap<>();

    /** Coordinators that must not see prompts learn only that this one leads. If they were refused, they would take the model over. */
    private final Set<FrameStream> keptOut = new HashSet<>();

    private List<Contact> known = List.of();
    private boolean searches;
    private boolean stopped;
    private long lookupNanos = System.nanoTime();

    JournalReplicationStreams(PeerNetwork endpoint, CommandBus bus, Profile profile, CoordinatorDriver driver) {
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
        this.driver = driver;
        watch = new HeartbeatMonitor(endpoint.vertx(), endpoint, () -> Epoch.FIRST, Liveness.Bounds.PATIENT, this);
        Consumer<FrameStream> handler = stream -> stream.onFrame(frame -> serve(stream, frame));
        if (bus.coordinator() == 0) {
            endpoint.onStream(StreamKind.JOURNAL, handler);
        } else {
            endpoint.onStream(
                    StreamKind.JOURNAL,
                    first -> first instanceof JournalFrame.FollowJournal(Hash256 model) && driver.isFor(model),
                    handler);
        }
    }

    void stop() {
        stopped = true;
        watch.stop();
        Stream.of(asked.values(), followers.values(), keptOut)
                .flatMap(Collection::stream)
                .toList()
                .forEach(FrameStream::reset);
    }

    // ------------------------------------------------------------------------------------------ as a standby

    /** A lookup waits long for a machine that has just died, so those of the last one are asked at once. */
    void look() {
        bus.clusterState(false)
                .onComplete(swarm ->
                        look(swarm.succeeded() && swarm.result().inventory().isLarge() ? swarm.result() : null));
    }

    /** @param large the cluster state of a large swarm, whose members are all listed as coordinators although few run one */
    private void look(@Nullable ClusterState large) {
        if (stopped) {
            return;
        }
        Predicate<Contact> mayRun = other -> large == null || !large.machines().containsKey(other.id());
        known.stream().filter(mayRun).forEach(this::ask);
        if (large != null) {
            large.others()
                    .cards()
                    .forEach(card -> endpoint.connect(card.coordinator())
                            .map(PeerConnection::contact)
                            .onSuccess(this::ask));
        }
        if (!searches && (large == null || System.nanoTime() - lookupNanos >= 0)) {
            searches = true;
            lookupNanos = System.nanoTime() + ROLE_LOOKUP_NANOS;
            CoordinatorDiscovery.listed(bus, profile.cluster().name(), endpoint.nodeId())
                    .onComplete(_ -> searches = false)
                    .onFailure(failure -> LOG.debug("the DHT was not asked: {}", failure.getMessage()))
                    .onSuccess(found -> {
                        known = found;
                        found.stream().filter(mayRun).forEach(this::ask);
                    });
        }
    }

    private void ask(Contact other) {
        if (stopped || asked.containsKey(other.id()) || !asking.add(other.id())) {
            return;
        }
        endpoint.connect(other)
                .compose(peer -> peer.open(StreamKind.JOURNAL))
                .onComplete(_ -> asking.remove(other.id()))
                .onFailure(failure -> LOG.debug("{} was not asked: {}", other, failure.getMessage()))
                .onSuccess(stream -> {
                    asked.put(other.id(), stream);
                    stream.onFrame(frame -> heard(other, stream, frame));
                    stream.onClose(() -> closed(other.id(), stream));
                    stream.send(new JournalFrame.FollowJournal(
                            driver.knownModel().manifest().modelRoot()));
                });
    }

    private void heard(Contact from, FrameStream stream, Frame frame) {
        if (asked.get(from.id()) != stream) {
            return;
        }
        if (frame instanceof ConnectionFrame.Refused(ErrorCode code, String why)) {
            LOG.debug("{}: {}", from, why);
            if (code == ErrorCode.NOT_READY) {
                driver.feed(new LeaderElection.Input.StandsBy(from.id()));
            }
            stream.end();
            unfollow(from.id());
            return;
        }
        if (frame instanceof JournalFrame.JournalOpened) {
            if (watch.isLost(from.id())) {
                watch.forget(from.id()); // Otherwise its next loss would be no news.
            }
            watch.over(from);
        }
        driver.feed(new CoordinatorInput.JournalFrame(from.id(), frame));
    }

    private void closed(NodeId from, FrameStream stream) {
        asked.remove(from, stream);
        if (isLeader(from) && !asked.containsKey(from)) {
            driver.feed(new LeaderElection.Input.Broken());
        }
    }

    private boolean isLeader(NodeId coordinator) {
        return driver.state() instanceof Coordinator state
                && coordinator.equals(state.succession().leader());
    }

    void follow(NodeId leader) {
        watch.serve(Set.of(leader), Liveness.Bounds.LOOSE);
        LOG.info("stands by for coordinator {}", leader.toShortHex());
    }

    void acknowledge(NodeId leader) {
        if (asked.get(leader) instanceof FrameStream stream) {
            stream.send(new JournalFrame.JournalHeard(1));
        }
    }

    void unfollow(NodeId coordinator) {
        if (asked.remove(coordinator) instanceof FrameStream stream) {
            stream.reset();
        }
    }

    @Override
    public void ended(NodeId node) {
        driver.feed(new LeaderElection.Input.Ended(node));
    }

    @Override
    public void lost(NodeId node, String why) {
        if (isLeader(node)) {
            LOG.warn("coordinator {} is lost: {}", node.toShortHex(), why);
        }
        driver.feed(new LeaderElection.Input.Lost(node));
    }

    @Override
    public void back(NodeId node) {
        look();
    }

    @Override
    public void availability(NodeId node, Availability availability) {}

    @Override
    public void heardOf(Epoch epoch) {}

    // ----------------------------------------------------------------------------------------- as the leader

    private void serve(FrameStream stream, Frame frame) {
        NodeId peer = stream.peer().id();
        switch (frame) {
            case JournalFrame.FollowJournal(Hash256 model) -> admit(stream, model);
            case JournalFrame.JournalHeard(long frames) -> {
                if (followers.get(peer) == stream) {
                    driver.feedNow(new EngineInput.FollowerHeard(peer, frames));
                }
            }
            case ConnectionFrame.Refused _ -> stream.reset();
            default -> stream.refuse(ErrorCode.UNSUPPORTED, "a coordinator's journal is followed, not " + frame.type());
        }
    }

    private void admit(FrameStream stream, Hash256 model) {
        PeerConnection peer = stream.peer();
        Coordinator state = driver.state();
        if (!peer.isCoordinatorOf(profile.cluster().name())) {
            stream.refuse(ErrorCode.NOT_ALLOWED, "a journal is for coordinators of this cluster alone.");
        } else if (driver.model() instanceof ServedModel own
                && !own.manifest().modelRoot().equals(model)) {
            stream.refuse(ErrorCode.NOT_FOUND, "this coordinator's model is another one.");
        } else if (state == null || !state.succession().isWorking()) {
            stream.refuse(ErrorCode.NOT_READY, "this coordinator stands by itself.");
        } else if (!profile.coordinator().trusts(peer.id())) {
            keptOut.add(stream);
            stream.onClose(() -> keptOut.remove(stream));
            stream.send(new JournalFrame.JournalOpened(state.succession().term()));
            LOG.info(
                    "coordinator {} is not in coordinator.privateNodes, and is not told of answers",
                    peer.id().toShortHex());
        } else {
            drop(peer.id());
            followers.put(peer.id(), stream);
            stream.onClose(() -> {
                if (followers.remove(peer.id(), stream)) {
                    driver.feedNow(new EngineInput.FollowerLeft(peer.id()));
                }
            });
            driver.feedNow(new EngineInput.FollowerCame(peer.id()));
            LOG.info("coordinator {} stands by", peer.id().toShortHex());
        }
    }

    void replicate(NodeId follower, Frame frame) {
        if (followers.get(follower) instanceof FrameStream stream) {
            stream.send(frame);
        }
    }

    void drop(NodeId follower) {
        if (followers.remove(follower) instanceof FrameStream stream) {
            stream.reset();
        }
    }

    void steppedDown() {
        LOG.warn("another coordinator works for the model; this one stands by");
        List<FrameStream> all =
                Stream.concat(followers.values().stream(), keptOut.stream()).toList();
        followers.clear();
        keptOut.clear();
        all.forEach(stream -> stream.refuse(ErrorCode.NOT_READY, "this coordinator works no more"));
    }
}
