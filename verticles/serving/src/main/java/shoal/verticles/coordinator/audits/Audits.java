package shoal.verticles.coordinator.audits;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.security.SecureRandom;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.IntFunction;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.StageEntry;
import shoal.core.audit.AuditDraw;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Claim;
import shoal.core.audit.Evidence;
import shoal.core.audit.Receipt;
import shoal.core.audit.SignedClaim;
import shoal.core.failover.ReplayLog;
import shoal.core.serving.CheckOutcome;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Pipeline;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.groups.TensorParallelController;
import shoal.verticles.coordinator.groups.TensorParallelTrust;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.NodeDiscovery;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.proof.ProofJson;
import shoal.verticles.proof.VerdictFolder;

/** What the audited answers of one coordinator share: the draw, the choice of auditors, the liars, and the counts. One event loop. */
public final class Audits {
    private static final Logger LOG = LoggerFactory.getLogger(Audits.class);

    /** A node that failed to audit is not asked for so long. */
    private static final long REST_MILLIS = 600_000;

    private final Vertx vertx;
    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final CoordinatorDriver driver;
    private final NodeDiscovery members;
    private final Listener listener;
    private final AuditCalls calls;
    private final BanList bans;
    private final TensorParallelTrust trust;
    private final SecureRandom random = new SecureRandom();
    private final AuditDraw draw;
    private final ReplayLog inputs;
    private final Map<Long, Session> sessions = new HashMap<>();
    private final Map<LayerRange, NodeId> lastAuditors = new HashMap<>();
    private final Map<NodeId, Integer> doubts = new HashMap<>();
    private final Set<NodeId> resting = new HashSet<>();
    private final Set<NodeId> toldUnauditable = new HashSet<>();
    private boolean transcribes;
    private Future<?> transcribed = Future.succeededFuture();

    /** Answers wait for this while groups are dissolved. */
    private Future<?> dissolved = Future.succeededFuture();

    private @Nullable TensorParallelController groups;
    private long dissolutions;
    private long keys;
    private long checkpoints;
    private long confirmed;
    private long positions;
    private long redos;

    /** The checks of one session. A stop text makes a new checkpoint while the one before may still run, and audits must not overlap. */
    private static final class Session {
        @Nullable PipelineCheck check;

        Future<?> checking = Future.succeededFuture();

        void close() {
            if (check != null) {
                check.close();
            }
        }
    }

    public interface Listener extends BanList.Listener {
        /** Nothing is proven against the node, but a spare had better take its place. */
        void doubted(NodeId node, String why);
    }

    public Audits(
            Vertx vertx,
            PeerNetwork endpoint,
            CommandBus bus,
            Profile profile,
            CoordinatorDriver driver,
            NodeDiscovery members,
            Listener listener) {
        this.vertx = vertx;
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
        this.driver = driver;
        this.members = members;
        this.listener = listener;
        calls = new AuditCalls(endpoint, driver);
        draw = new AuditDraw(profile.audit().effectivePercent(), random);
        inputs = new ReplayLog(profile.audit().logBytes());
        transcribes = isOn();
        trust = new TensorParallelTrust(
                isOn(),
                System::nanoTime,
                () -> driver.feed(new EngineInput.HelpersChanged()),
                () -> driver.feed(new EngineInput.DropCache()));
        bans = new BanList(vertx, endpoint, calls, VerdictFolder.of(profile), new BanList.Listener() {
            @Override
            public void barred(NodeId node, String why) {
                // The pipeline stops first, so that nothing is redone on the liar.
                listener.barred(node, why);
                String lied = "node " + node.toShortHex() + " lied";
                if (trust.wasHelper(node)) {
                    dissolve(List.of(node), lied);
                } else {
                    driver.feed(new EngineInput.Invalidate(node, lied));
                }
            }

            @Override
            public void pardoned(NodeId node) {
                doubts.remove(node);
                listener.pardoned(node);
            }
        });
    }

    public Future<?> start() {
        return bans.start(bus);
    }

    public BanList bans() {
        return bans;
    }

    public TensorParallelTrust trust() {
        return trust;
    }

    public void oversee(TensorParallelController given) {
        groups = given;
        given.overseeWith(trust);
    }

    boolean isOn() {
        return profile.audit().effectivePercent() > 0;
    }

    // ------------------------------------------------------------------------------------------ answers

    /** Without audits, the stages keep transcripts only while an answer wants a receipt. */
    public void begin(EngineEffect.BeginAudit wish) {
        sessions.put(wish.session(), new Session());
        redos += wish.redo() ? 1 : 0;
        if (!transcribes) {
            transcribes = true;
            // Each question has a stream of its own, so this one waits for a stop that is under way.
            transcribed = transcribed.transform(_ -> joined(wish.engine(), wish.pipeline()));
        }
        dissolved.transform(_ -> transcribed).onComplete(_ -> driver.feed(new EngineInput.AuditBegun(wish.session())));
    }

    public void check(EngineEffect.Check wish) {
        Session session = Objects.requireNonNull(sessions.get(wish.session()));
        session.checking = session.checking
                .transform(_ -> {
                    if (sessions.get(wish.session()) != session) {
                        return Future.<CheckOutcome>failedFuture("it is not needed any more");
                    }
                    if (session.check == null || session.check.pipeline() != wish.pipeline()) {
                        session.close();
                        session.check = new PipelineCheck(this, driver.knownModel(), wish);
                    }
                    return session.check.check(wish);
                })
                .otherwise(failure -> new CheckOutcome.Unclear(String.valueOf(failure.getMessage()), List.of()))
                .onSuccess(outcome -> {
                    checkpoints += outcome instanceof CheckOutcome.Passed ? 1 : 0;
                    driver.feed(new EngineInput.Checked(wish, outcome));
                });
    }

    public void end(long session) {
        Objects.requireNonNull(sessions.remove(session)).close();
        if (transcribes && !isOn() && sessions.isEmpty()) {
            transcribes = false;
            Engine engine = driver.engine();
            if (engine != null && engine.pipeline() instanceof Pipeline pipeline) {
                transcribed =
                        transcribed.transform(_ -> tell(pipeline, new AuditMessage.StopTranscribing(engine.number())));
            }
        }
    }

    /** The stages of a pipeline have taken their tasks. It never fails: a node that has not heard shows at the next checkpoint. */
    public Future<?> joined(long number, Pipeline pipeline) {
        return transcribes ? tell(pipeline, new AuditMessage.Transcribe(number, isOn())) : Future.succeededFuture();
    }

    private Future<?> tell(Pipeline pipeline, AuditMessage message) {
        List<Future<?>> asked = pipeline.hops().stream()
                .map(Pipeline.Hop::node)
                .distinct()
                .<Future<?>>map(node -> calls.ask(node, message, AuditMessage.Noted.class))
                .toList();
        return Future.join(asked).otherwiseEmpty();
    }

    /** The receipt, signed, as JSON. */
    public Future<String> sign(Receipt receipt) {
        return vertx.executeBlocking(
                () -> ProofJson.write(receipt.signedBy(endpoint.identity())).toString(), false);
    }

    // ----------------------------------------------------------------------------------------- auditors

    /**
     * Another node that may see the stage's input: one that has the layers loaded, else the one that has fetched them for an earlier
     * audit, else any. Null for this coordinator.
     */
    @Nullable Contact auditorFor(ServedModel model, Pipeline.Hop hop) {
        LayerRange layers = hop.shard().layers();
        List<Result.Capabilities> able = members.working().stream()
                .filter(_ -> !profile.audit().byCoordinator())
                .filter(node -> !node.node().equals(hop.node().id()) && mayAudit(node.node()))
                .filter(node -> !model.layout().seesTokens(layers)
                        || profile.coordinator().trusts(node.node()))
                .toList();
        List<Result.Capabilities> among = Stream.<Predicate<Result.Capabilities>>of(
                        node -> node.loaded().stream()
                                .anyMatch(has ->
                                        has.piecesRoot().equals(hop.shard().piecesRoot())
                                                && has.layers().contains(layers)),
                        node -> node.node().equals(lastAuditors.get(layers)))
                .map(preferred -> able.stream().filter(preferred).toList())
                .filter(found -> !found.isEmpty())
                .findFirst()
                .orElse(able);
        if (among.isEmpty()) {
            return null;
        }
        Contact chosen = among.get(random.nextInt(among.size())).contact();
        lastAuditors.put(layers, chosen.id());
        return chosen;
    }

    boolean mayAudit(NodeId node) {
        return members.isWorking(node) && !resting.contains(node);
    }

    void failedToAudit(NodeId node) {
        if (resting.add(node)) {
            vertx.setTimer(REST_MILLIS, _ -> resting.remove(node));
        }
    }

    /** @param auditor null for this coordinator */
    Future<SignedClaim> recompute(@Nullable Contact auditor, AuditMessage.Recompute wish) {
        return auditor == null
                ? bus.ask(BusAddresses.RECOMPUTE, wish)
                : calls.ask(auditor, wish, AuditMessage.Claimed.class).map(AuditMessage.Claimed::claim);
    }

    boolean isSelf(NodeId node) {
        return node.equals(endpoint.nodeId());
    }

    // ----------------------------------------------------------------------------------------- findings

    Future<?> convict(Evidence evidence, Hash256 right) {
        driver.feed(new EngineInput.PurgePrefixes()); // The node may have lied before audits were on.
        return bans.convict(evidence, right);
    }

    /** A claim with helpers is false, and nothing shows which member is at fault. From now on each of them signs alone. */
    void refute(SignedClaim signed) {
        List<NodeId> members = Stream.concat(
                        Stream.of(signed.node()),
                        signed.claim().helpers().stream().map(Claim.Help::node))
                .toList();
        if (trust.excluded().containsAll(members)) {
            return; // Another answer's audit has found it already.
        }
        String why = "the group of layers " + signed.claim().setup().layers() + " gave a false result";
        LOG.warn(
                "{}. No node is barred; {} compute in no group for {} hours",
                why,
                members.stream().map(NodeId::toShortHex).collect(Collectors.joining(", ")),
                TensorParallelTrust.EXCLUSION.toHours());
        dissolutions++;
        driver.feed(new EngineInput.PurgePrefixes());
        dissolve(members, why);
    }

    /** All answers stop, since any may share a prefix with a wrong one. They are redone once the leaders have their new orders. */
    private void dissolve(List<NodeId> members, String why) {
        trust.exclude(members);
        TensorParallelController all = Objects.requireNonNull(groups);
        Promise<Void> done = Promise.promise();
        dissolved = done.future();
        driver.feed(new EngineInput.Invalidate(null, why));
        all.refresh().onComplete(_ -> {
            driver.feed(new EngineInput.DropCache());
            done.complete();
            all.review();
        });
    }

    /** One of these is at fault. The one that was among the suspects most often makes room for a spare. */
    public void doubt(List<NodeId> suspects, String why) {
        doubts.keySet().retainAll(members.ids());
        suspects.forEach(node -> doubts.merge(node, 1, Integer::sum));
        suspects.stream()
                .max(Comparator.comparingInt(node -> doubts.getOrDefault(node, 0)))
                .ifPresent(node -> listener.doubted(node, why));
    }

    void unauditable(Pipeline.Hop hop) {
        toldUnauditable.retainAll(members.ids());
        if (isOn() && toldUnauditable.add(hop.node().id())) {
            LOG.warn(
                    "layers {} on node {} are not audited: its kernels add in an order of their own",
                    hop.shard().layers(),
                    hop.node().id().toShortHex());
        }
    }

    void confirmed(StageEntry stage) {
        draw.confirmed(stage);
        confirmed++;
    }

    void recomputed(int count) {
        positions += count;
    }

    public ProofMessage.AuditState state() {
        return new ProofMessage.AuditState(
                profile.audit().effectivePercent(),
                checkpoints,
                confirmed,
                positions,
                redos,
                bans.verdicts(),
                dissolutions,
                trust.excluded().stream().sorted().toList());
    }

    // -------------------------------------------------------------------------------------------- small

    AuditCalls calls() {
        return calls;
    }

    AuditDraw draw() {
        return draw;
    }

    /** The stages' input that was fetched for audits. */
    ReplayLog inputs() {
        return inputs;
    }

    long nextKey() {
        return ++keys;
    }

    IntFunction<ActivationType> activations(ServedModel model) {
        return layer -> ServedModel.encoding(profile.coordinator().activationType(), model.layout(), layer);
    }
}
