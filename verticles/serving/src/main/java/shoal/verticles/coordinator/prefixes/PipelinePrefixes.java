package shoal.verticles.coordinator.prefixes;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.internal.prefix.KvMessage;
import shoal.codec.internal.wire.Extension;
import shoal.codec.prefix.Coverage;
import shoal.codec.prefix.PrefixChoice;
import shoal.codec.prefix.PrefixMessage;
import shoal.codec.serving.EngineEffect;
import shoal.codec.serving.EngineInput;
import shoal.codec.serving.Pipeline;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.Peers;

/** Asks the nodes about kept prefixes for the stages of one pipeline. A node is lent only the layers that it computes there. */
final class PipelinePrefixes {
    private static final Logger LOG = LoggerFactory.getLogger(PipelinePrefixes.class);
    private static final int MOST_ASKED = 64;
    private static final int MOST_QUEUED = 64;

    /** The answer and its KV backups need the link first. */
    private static final long MIRROR_DELAY_MILLIS = 10_000;

    /** So does a prompt that is read together, for so many such delays. */
    private static final int MOST_DELAYS = 3;

    private static final Duration STAGE_FINDS = Duration.ofSeconds(10);

    /** A node that computes nothing may be asleep, and every long prompt waits for this. */
    private static final Duration OTHER_FINDS = Duration.ofSeconds(1);

    private static final Duration FILE_WORK = Duration.ofMinutes(15);

    private final Peers peers;
    private final Profile profile;
    private final long number;
    private final Pipeline pipeline;
    private final Predicate<NodeId> barred;

    /** The cache type of all stages, once they have told the same. Otherwise their states would be labelled wrongly. */
    private @Nullable String cache;

    private Future<?> mirroring = Future.succeededFuture();
    private int queued;
    String scope = "";
    private long pagesNanos = System.nanoTime();

    private record Answer(NodeId node, PrefixMessage.Found found) {}

    PipelinePrefixes(Peers peers, Profile profile, long number, Pipeline pipeline, Predicate<NodeId> barred) {
        this.barred = barred;
        this.peers = peers;
        this.profile = profile;
        this.number = number;
        this.pipeline = pipeline;
    }

    Epoch epoch() {
        return pipeline.epoch();
    }

    /**
     * Has all stages open a session with the longest kept beginning of a prompt. After a failure some of them may have it.
     *
     * @param subjects the prompt in each order that would do, the preferred one first
     * @param onlyMade whether what other requests have left must not be found
     */
    Future<EngineInput.Restored> restore(
            List<PrefixMessage.Subject> subjects, boolean onlyMade, EngineEffect.RestorePrefix wish) {
        long session = wish.prefix().session();
        List<Future<Choice>> choices = subjects.stream()
                .map(subject ->
                        (onlyMade ? findMade(subject) : find(subject)).map(answers -> choose(subject, answers, wish)))
                .toList();
        return Future.all(choices).compose(_ -> {
            Choice best = choices.stream()
                    .map(Future::result)
                    .reduce((one, other) -> other.length() >= one.length() + wish.leastLent() ? other : one)
                    .orElseThrow();
            if (best.length() < wish.least()) {
                return Future.succeededFuture(new EngineInput.Restored(number, session, 0));
            }
            return Future.join(IntStream.range(0, pipeline.hops().size())
                            .mapToObj(stage -> restore(
                                    best.subject().upTo(best.length()),
                                    new PrefixMessage.Place(number, stage, session),
                                    best.sources()))
                            .toList())
                    .map(new EngineInput.Restored(
                            number,
                            session,
                            best.length(),
                            !best.subject().order().equals(wish.prefix().order())));
        });
    }

    private record Choice(PrefixMessage.Subject subject, int length, List<PrefixChoice.Source<NodeId>> sources) {}

    private Choice choose(PrefixMessage.Subject subject, List<Answer> answers, EngineEffect.RestorePrefix wish) {
        var layers =
                new LayerRange(0, pipeline.hops().getLast().shard().layers().last());
        List<PrefixChoice.Source<NodeId>> own = ownLayers(answers);
        var all = new ArrayList<>(own);
        for (Answer answer : answers) {
            if (profile.coordinator().trusts(answer.node())) {
                answer.found().coverages().forEach(each -> all.add(new PrefixChoice.Source<>(answer.node(), each)));
            }
        }
        int near = PrefixChoice.longest(own, layers, subject.pages().positions());
        int far = PrefixChoice.longest(all, layers, subject.pages().positions());
        return new Choice(subject, far - near >= wish.leastLent() || near < wish.least() ? far : near, all);
    }

    /** What each stage's node has of that stage's layers. Nothing else is believed of a node that may not see tokens. */
    private List<PrefixChoice.Source<NodeId>> ownLayers(List<Answer> answers) {
        var sources = new ArrayList<PrefixChoice.Source<NodeId>>();
        for (Answer answer : answers) {
            pipeline.rangesOf(answer.node()).forEach(layers -> {
                for (Coverage each : answer.found().coverages()) {
                    int first = Math.max(layers.first(), each.layers().first());
                    int last = Math.min(layers.last(), each.layers().last());
                    if (first <= last) {
                        sources.add(new PrefixChoice.Source<>(
                                answer.node(),
                                new Coverage(new LayerRange(first, last), each.positions(), each.snapshots())));
                    }
                }
            });
        }
        return sources;
    }

    /** The answers of the nodes with the stages' cache type; none unless all stages have answered with the same. */
    private Future<List<Answer>> find(PrefixMessage.Subject subject) {
        return askAll(new PrefixMessage.Find(subject)).map(answers -> {
            cache = cacheOf(answers);
            return with(cache, answers);
        });
    }

    /** A stage that is too old for this question can still keep prefixes. */
    private Future<List<Answer>> findMade(PrefixMessage.Subject subject) {
        return askAll(new PrefixMessage.FindMade(subject)).map(answers -> with(cacheOf(answers), answers));
    }

    private static List<Answer> with(@Nullable String cache, List<Answer> answers) {
        return answers.stream()
                .filter(answer -> answer.found().cache().equals(cache))
                .toList();
    }

    private @Nullable String cacheOf(List<Answer> answers) {
        List<String> types = answers.stream()
                .filter(answer -> pipeline.runsOn(answer.node()))
                .map(answer -> answer.found().cache())
                .toList();
        return types.size() == pipeline.nodes().size() && Set.copyOf(types).size() == 1 ? types.getFirst() : null;
    }

    private Future<List<Answer>> askAll(PrefixMessage question) {
        var answers = new ArrayList<Answer>();
        return peers.connectedAndOwn()
                .compose(connected -> Future.join(connected.stream()
                        .filter(this::mayBeAsked)
                        .sorted(Comparator.comparing(node -> !pipeline.runsOn(node.id())))
                        .limit(MOST_ASKED)
                        .map(node -> ask(
                                        node.id(),
                                        question,
                                        PrefixMessage.Found.class,
                                        pipeline.runsOn(node.id()) ? STAGE_FINDS : OTHER_FINDS)
                                .map(found -> answers.add(new Answer(node.id(), found))))
                        .toList()))
                .transform(_ -> Future.succeededFuture(answers));
    }

    private boolean mayBeAsked(PeerConnection node) {
        return node.has(Feature.PREFIXES)
                && !barred.test(node.id())
                && (pipeline.runsOn(node.id())
                        || node.is(Role.NODE)
                                && node.isTrusted()
                                && node.cluster().equals(profile.cluster().name())
                                && profile.coordinator().trusts(node.id()));
    }

    private Future<?> restore(
            PrefixMessage.Subject subject, PrefixMessage.Place place, List<PrefixChoice.Source<NodeId>> sources) {
        Pipeline.Hop hop = pipeline.hops().get(place.stage());
        NodeId node = hop.node().id();
        var loans = new ArrayList<PrefixMessage.Loan>();
        return Future.join(
                        PrefixChoice.shares(
                                        sources,
                                        hop.shard().layers(),
                                        subject.pages().positions(),
                                        node::equals)
                                .stream()
                                .filter(share -> !share.holder().equals(node))
                                .map(share -> ask(
                                                share.holder(),
                                                new PrefixMessage.Lend(subject, share.layers()),
                                                PrefixMessage.Lent.class,
                                                FILE_WORK)
                                        .map(lent -> loans.add(lent.loan().from(share.holder()))))
                                .toList())
                .compose(_ -> ask(
                        node, new PrefixMessage.Restore(subject, place, loans), PrefixMessage.Done.class, FILE_WORK))
                .onComplete(_ -> loans.forEach(this::endLoan));
    }

    static void purge(Peers peers, Hash256 model) {
        peers.connectedAndOwn()
                .onSuccess(connected -> connected.stream()
                        .filter(node -> node.is(Role.NODE))
                        .forEach(node -> ask(
                                peers,
                                "",
                                node.id(),
                                new PrefixMessage.Purge(model),
                                PrefixMessage.Done.class,
                                FILE_WORK)));
    }

    /** Each node logs it if it cannot. */
    void keep(PrefixMessage.Subject subject, long session, List<@Nullable NodeId> mirrors) {
        (cache == null ? find(subject) : Future.succeededFuture()).onSuccess(_ -> {
            for (int stage = 0; cache != null && stage < pipeline.hops().size(); stage++) {
                var keep = new PrefixMessage.Keep(subject, new PrefixMessage.Place(number, stage, session));
                Pipeline.Hop hop = pipeline.hops().get(stage);
                Future<?> kept = ask(hop.node().id(), keep, PrefixMessage.Done.class, FILE_WORK);
                if (mirrors.get(stage) instanceof NodeId mirror
                        && profile.coordinator().trusts(hop.node().id())) {
                    kept.onSuccess(_ -> later(MOST_DELAYS, () -> queueMirroring(subject, hop, mirror)));
                }
            }
        });
    }

    void pagesTravel() {
        pagesNanos = System.nanoTime();
    }

    private void later(int mostDelays, Runnable task) {
        peers.vertx().setTimer(MIRROR_DELAY_MILLIS, _ -> {
            if (mostDelays > 1
                    && System.nanoTime() - pagesNanos < TimeUnit.MILLISECONDS.toNanos(MIRROR_DELAY_MILLIS / 2)) {
                later(mostDelays - 1, task);
            } else {
                task.run();
            }
        });
    }

    /** One file travels at a time, so that each continues the last. What is skipped goes with the conversation's next turn. */
    private void queueMirroring(PrefixMessage.Subject subject, Pipeline.Hop from, NodeId to) {
        if (queued < MOST_QUEUED) {
            queued++;
            mirroring = mirroring
                    .transform(_ -> mirror(subject, from, to))
                    .onFailure(failure -> LOG.debug("a kept prefix has no second copy: {}", failure.getMessage()))
                    .onComplete(_ -> queued--);
        }
    }

    private Future<?> mirror(PrefixMessage.Subject subject, Pipeline.Hop from, NodeId to) {
        LayerRange layers = from.shard().layers();
        NodeId lender = from.node().id();
        return ask(to, new PrefixMessage.Lacks(subject, layers), PrefixMessage.Held.class, STAGE_FINDS)
                .compose(held -> ask(
                        lender,
                        new PrefixMessage.LendRest(subject, layers, held.positions()),
                        PrefixMessage.class,
                        FILE_WORK))
                .compose(answer -> answer instanceof PrefixMessage.Lent(PrefixMessage.Loan loan)
                        ? ask(
                                        to,
                                        new PrefixMessage.Mirror(subject, layers, loan.from(lender)),
                                        PrefixMessage.Done.class,
                                        FILE_WORK)
                                .onComplete(_ -> endLoan(loan.from(lender)))
                        : Future.succeededFuture());
    }

    private void endLoan(PrefixMessage.Loan loan) {
        ask(loan.lender(), new PrefixMessage.Return(loan.piecesRoot()), PrefixMessage.Done.class, STAGE_FINDS);
    }

    private <A extends PrefixMessage> Future<A> ask(
            NodeId node, PrefixMessage question, Class<A> answer, Duration timeout) {
        return ask(peers, scope, node, question, answer, timeout);
    }

    private static <A extends PrefixMessage> Future<A> ask(
            Peers peers, String scope, NodeId node, PrefixMessage question, Class<A> answer, Duration timeout) {
        return peers.connect(node)
                .compose(peer -> peer.has(Feature.PREFIXES)
                        ? peer.ask(
                                StreamKind.PREFIX,
                                peer.has(Extension.KV)
                                        ? new KvMessage.Scoped(scope, question.toFrame()).toFrame()
                                        : question.toFrame(),
                                timeout)
                        : Future.failedFuture(peer + " is too old to keep prefixes"))
                .map(frame -> answer.cast(PrefixMessage.of(frame)));
    }
}
