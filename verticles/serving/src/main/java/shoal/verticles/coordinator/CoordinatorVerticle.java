package shoal.verticles.coordinator;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.NodeId;
import shoal.codec.command.CommandException;
import shoal.codec.pipeline.Journal;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.Peers;
import shoal.verticles.trace.Tracer;

/**
 * Fetches the model's vocabulary file, finds nodes, gives each its shards, keeps a pipeline of them standing, and takes requests while
 * one does; or stands by while another coordinator does all that. The prompt's text stays here; stages see token ids and activations.
 */
public final class CoordinatorVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(CoordinatorVerticle.class);
    private static final long RETRY_MILLIS = 1000;

    private final Peers endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final ModelPreset preset;
    private final Journal journal = new Journal();
    private final Set<NodeId> outdated = new HashSet<>();

    private Tracer tracer = Tracer.OFF;
    private UpkeepDriver upkeep;
    private SwarmStatus status;
    private Requests requests;
    private JournalDesk desk;
    private ProjectorFinder projectors;
    /** Null until the model is known. */
    private @Nullable Follower follower;

    /** Whether another coordinator's answers still have to be resumed. */
    private boolean inherits;

    @SuppressWarnings("NullAway.Init") // all runs on the verticle's event loop, which is known when it starts
    public CoordinatorVerticle(Peers endpoint, CommandBus bus, Profile profile, ModelPreset preset) {
        this.preset = preset;
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
    }

    /** Call it before the verticle is deployed. */
    public CoordinatorVerticle tracedBy(Tracer given) {
        tracer = given;
        return this;
    }

    @Override
    public Future<?> start() {
        var commands = new Commands(bus, endpoint.nodeId());
        upkeep = new UpkeepDriver(vertx, endpoint, bus, profile, preset, commands);
        upkeep.generations().traceWith(tracer);
        status = new SwarmStatus(
                bus,
                commands,
                profile,
                endpoint.nodeId(),
                upkeep.members(),
                upkeep.watch(),
                upkeep::pipeline,
                this::groups);
        desk = new JournalDesk(vertx, journal, id -> requests.giveUp(id));
        projectors = new ProjectorFinder(vertx, endpoint, bus, profile);
        var pictures = new Pictures(vertx, endpoint, profile, projectors, upkeep::pipeline);
        requests = new Requests(
                vertx, endpoint, bus, upkeep.generations(), this::serving, journal, desk, pictures, preset);
        requests.start();
        new EmbeddingRequests(vertx, upkeep.generations(), this::serving).start(bus);
        bus.answerLocally(
                Addresses.SWARM_STATE,
                wish -> wish.machines()
                        ? status.machines().map(this::swarmState)
                        : Future.succeededFuture(swarmState(List.of())));
        bus.answerLocally(
                Addresses.WORK,
                _ -> Future.succeededFuture(new Local.Work(
                        upkeep.generations().work(), upkeep.audits().state(), duty(), status.nodeCounts(), groups())));
        upkeep.generations().answerForGatekeeper(bus, () -> serving().model());
        bus.answerLocally(Addresses.PLAN, wish -> upkeep.plan(wish.sequences()));
        bus.answerLocally(Addresses.PROOF, wish -> {
            Requests.Serving serving = serving();
            return new Proving(upkeep.generations(), upkeep.groups(), commands, profile)
                    .prove(serving.model(), serving.pipeline(), wish);
        });
        endpoint.onStream(StreamKind.JOURNAL, this::serveJournal);
        upkeep.generations().listen(new Generations.Course() {
            @Override
            public void placed(Pipeline now, String order) {
                CoordinatorVerticle.this.placed(now, order);
            }

            @Override
            public void outranked(int by) {
                if (follower != null) {
                    follower.outranked(by);
                }
            }
        });
        upkeep.start();
        know();
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        upkeep.stop();
        if (follower != null) {
            follower.stop();
        }
        return Future.succeededFuture();
    }

    // ------------------------------------------------------------------------------------------ failover

    /** Finds the model first, since coordinators know their peers by its root hash. */
    private void know() {
        upkeep.findModel()
                .compose(model -> projectors.look(model).map(model))
                .onSuccess(model -> {
                    var begun = new Follower(
                            vertx,
                            endpoint,
                            bus,
                            profile,
                            journal,
                            model.manifest().modelRoot(),
                            new Follower.Decided() {
                                @Override
                                public void work(int term) {
                                    CoordinatorVerticle.this.work(term);
                                }

                                @Override
                                public void rest(String why) {
                                    CoordinatorVerticle.this.rest(why);
                                }
                            });
                    follower = begun;
                    upkeep.troubled(null);
                    begun.begin();
                })
                .onFailure(failure -> {
                    upkeep.troubled(String.valueOf(failure.getMessage()));
                    vertx.setTimer(RETRY_MILLIS, _ -> know());
                });
    }

    private void work(int term) {
        Frame.JournalPlaced before = journal.placed();
        inherits = before != null; // else requests are taken as soon as the swarm is said to be ready
        if (before != null) {
            upkeep.generations().succeed(before.order());
        }
        upkeep.generations().work(term);
        upkeep.work(before);
    }

    private void rest(String why) {
        LOG.warn("{}; this one stands by", why);
        inherits = false;
        upkeep.rest(why + "; go on there with GET /v1/shoal/streams/ID");
        desk.close();
    }

    /** A pipeline is in place, so the previous coordinator's answers are resumed or dropped. */
    private void placed(Pipeline now, String order) {
        if (upkeep.accepting() == null) {
            return; // the next ones will be told
        }
        Frame.JournalPlaced before = journal.placed();
        boolean same = before != null && before.order().equals(order);
        if (inherits) {
            journal.inherit();
        }
        List<Journal.Answer> going = inherits ? journal.answers() : List.of();
        var heirs = new ArrayList<Journal.Answer>();
        for (Journal.Answer answer : going) {
            if (answer.mayGoOn(same)) {
                heirs.add(answer);
            } else {
                LOG.warn(
                        "answer {} is not resumed: its tokens might differ",
                        answer.begun().id());
                journal.forget(answer.begun().id());
            }
        }
        if (!same || !Objects.requireNonNull(before).stages().equals(now.entries())) {
            desk.write(new Frame.JournalPlaced(order, now.entries()));
        }
        if (inherits) {
            inherits = false;
            heirs.forEach(answer -> requests.goOn(answer, serving()));
            if (!heirs.isEmpty()) {
                LOG.info("{} answers are resumed", heirs.size());
            }
        }
    }

    private void serveJournal(FrameStream stream) {
        Profile.Cluster cluster = profile.cluster();
        stream.onFrame(frame -> {
            switch (frame) {
                case Frame.FollowJournal follow -> {
                    Model known = upkeep.model();
                    Follower here = follower;
                    if (!stream.peer().isCoordinatorOf(cluster.name())) {
                        stream.refuse(ErrorCode.NOT_ALLOWED, "a journal is for coordinators of this cluster alone.");
                    } else if (known != null && !known.manifest().modelRoot().equals(follow.model())) {
                        stream.refuse(ErrorCode.NOT_FOUND, "this coordinator's model is another one.");
                    } else if (here == null || !here.isWorking()) {
                        stream.refuse(ErrorCode.NOT_READY, "this coordinator stands by itself.");
                    } else if (!profile.coordinator().trusts(stream.peer().id())) {
                        desk.keepOut(stream, here.term());
                    } else {
                        if (preset.changesAnswers()
                                && !stream.peer().has(Feature.PRESETS)
                                && outdated.add(stream.peer().id())) {
                            LOG.warn(
                                    "the standby runs an older Shoal, which would answer without this model's system prompt, parameters and chat template. Update Shoal there.");
                        }
                        desk.follow(stream, here.term());
                    }
                }
                case Frame.JournalHeard(long frames) -> desk.heard(stream, frames);
                case Frame.Refused _ -> stream.reset();
                default ->
                    stream.refuse(ErrorCode.UNSUPPORTED, "a coordinator's journal is followed, not " + frame.type());
            }
        });
    }

    // ------------------------------------------------------------------------------------------ what there is

    /** What requests may use. @throws CommandException if the swarm is not ready, with the reason */
    private Requests.Serving serving() {
        Model known = upkeep.model();
        Pipeline through = upkeep.accepting();
        if (known == null || through == null) {
            throw new CommandException(notReady());
        }
        return new Requests.Serving(known, through);
    }

    private Local.Duty duty() {
        Follower here = follower;
        if (here != null && here.hasLeader()) {
            return Local.Duty.STANDBY;
        }
        return upkeep.accepting() != null && !inherits ? Local.Duty.SERVING : Local.Duty.NOT_READY;
    }

    private String notReady() {
        Follower here = follower;
        return here == null || here.isWorking()
                ? upkeep.notReady()
                : "the swarm is not ready here: this coordinator stands by for " + here.standsByFor() + ".";
    }

    private Local.SwarmState swarmState(List<Local.NodeState> machines) {
        Model known = upkeep.model();
        boolean ready = upkeep.pipeline() != null && !inherits;
        return new Local.SwarmState(
                known == null ? null : known.name(),
                known == null
                        ? null
                        : known.facts(upkeep.generations().contextLength(known), projectors.found() != null),
                ready,
                upkeep.accepting() != null && !inherits,
                ready ? "" : notReady(),
                upkeep.generations().running(),
                machines,
                upkeep.waitsForNodes(),
                upkeep.audits().state(),
                groups());
    }

    private List<Local.GroupState> groups() {
        Pipeline through = upkeep.pipeline();
        return through == null ? List.of() : GroupStates.of(upkeep.groups().formed(), through);
    }
}
