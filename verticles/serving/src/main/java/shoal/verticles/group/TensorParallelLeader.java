package shoal.verticles.group;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.group.Mesh;
import shoal.bridge.kernel.group.MeshException;
import shoal.bridge.kernel.host.GroupLeader;
import shoal.codec.base.Backoff;
import shoal.codec.base.Bounds;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.group.Assignment;
import shoal.codec.group.GroupCodec;
import shoal.codec.group.GroupFigures;
import shoal.codec.group.GroupMessage;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.StreamKind;
import shoal.engine.model.Stage;
import shoal.engine.model.StageHelpers;
import shoal.verticles.mesh.MeshPort;
import shoal.verticles.peer.PeerRefusedException;

/**
 * Leads the group of one of this node's stages. It builds a mesh of the helpers that are ready, and a new one when that breaks or another
 * helper becomes ready. The stage computes alone in between.
 */
final class TensorParallelLeader implements Membership {
    private static final Logger LOG = LoggerFactory.getLogger(TensorParallelLeader.class);
    private static final Duration ANSWER = Duration.ofSeconds(10);

    /** A helper that is frozen must not keep the others out for long. */
    private static final Duration INVITATION = Duration.ofSeconds(3);

    private static final long RETRY_NANOS = TimeUnit.SECONDS.toNanos(10);

    /** A mesh that has held for the longest pause starts them afresh. */
    private static final Backoff PAUSES = Backoff.of(Duration.ofMillis(250), Duration.ofMinutes(2));

    private final Surroundings around;
    private final Assignment group;

    /** Why helpers are not linked, by rank. */
    private final Map<Integer, String> troubles = new TreeMap<>();

    /** The helpers as they answered their last invitation, by rank. */
    private final Map<Integer, StageHelpers.Member> accepted = new TreeMap<>();

    /** When each helper last failed an invitation, by rank. */
    private final Map<Integer, Long> failedNanos = new TreeMap<>();

    private @Nullable Stage stage;
    private @Nullable GroupLeader leader;
    private boolean busy;
    private boolean ended;
    private int breaks;
    private long nextNanos = System.nanoTime();
    private long linkedNanos = System.nanoTime();

    TensorParallelLeader(Surroundings around, Assignment group) {
        this.around = around;
        this.group = group;
    }

    @Override
    public void tend() {
        if (busy || ended) {
            return;
        }
        Stage open = around.host().stages().apply(group.file(), group.layers());
        GroupLeader now = leader;
        if (open != stage) {
            run(lead(open));
        } else if (now != null
                && open != null
                && System.nanoTime() - nextNanos >= 0
                && !helpers().allMatch(now::isLinked)) {
            run(grow(now, open));
        }
    }

    private void run(Future<?> work) {
        busy = true;
        work.onFailure(this::failed).onComplete(_ -> busy = false);
    }

    private IntStream helpers() {
        return IntStream.range(1, group.members().size());
    }

    private Future<?> lead(@Nullable Stage open) {
        if (leader != null) {
            leader.close();
        }
        leader = null;
        stage = open;
        if (open == null || !GroupLeader.canLead(open.compiled())) {
            return Future.succeededFuture();
        }
        return Blocking.run(
                        around.context(),
                        "leading",
                        () -> GroupLeader.of(open.compiled(), group.deal(), group.forced(), group.serves()))
                .onSuccess(made -> leader = made);
    }

    /** An invitation ends a helper's present mesh, so the linked ones get theirs only once another has accepted. */
    private Future<?> grow(GroupLeader lead, Stage open) {
        Hash256 key = Surroundings.newKey();
        int[] linked = helpers().filter(lead::isLinked).toArray();
        int[] missing = helpers()
                .filter(rank -> Arrays.binarySearch(linked, rank) < 0 && isDue(rank))
                .toArray();
        var ports = new int[group.deal().shares().size()];
        return invite(missing, lead, open, key, ports).compose(_ -> {
            if (ended || Arrays.stream(ports).allMatch(port -> port == 0)) {
                return Future.succeededFuture();
            }
            lead.disband();
            return invite(linked, lead, open, key, ports)
                    .compose(_ -> link(lead, key, Arrays.stream(ports).boxed().toList()));
        });
    }

    private Future<?> invite(int[] ranks, GroupLeader lead, Stage open, Hash256 key, int[] ports) {
        var asked = new ArrayList<Future<?>>();
        for (int rank : ranks) {
            var invite = new GroupMessage.Invite(
                    group.file(),
                    group.layers(),
                    group.deal(),
                    rank,
                    open.contextLength(),
                    lead.cacheType().label(),
                    lead.schedule(),
                    key);
            asked.add(ask(rank, invite, GroupMessage.Listening.class, INVITATION)
                    .compose(listening -> probe(rank, listening.port()).map(listening))
                    .onSuccess(listening -> {
                        ports[rank - 1] = listening.port();
                        accepted.put(
                                rank,
                                new StageHelpers.Member(
                                        group.members().get(rank).id(), listening.exact()));
                    })
                    .onFailure(failure -> troubled(rank, failure)));
        }
        return Future.join(asked).otherwiseEmpty();
    }

    /** One helper behind a firewall must not keep the mesh of the others from being built. */
    private Future<?> probe(int rank, int port) {
        return around.peers()
                .connect(group.members().get(rank))
                .map(peer -> new Endpoint(Surroundings.hostOf(peer), port))
                .compose(member -> Blocking.run(around.context(), "probing", () -> {
                    MeshPort.probe(member);
                    return member;
                }));
    }

    private Future<?> link(GroupLeader lead, Hash256 key, List<Integer> ports) {
        int[] ranks = helpers().filter(rank -> ports.get(rank - 1) != 0).toArray();
        var link = new GroupMessage.Link(group.file(), group.layers(), ports);
        Future<?> others = Future.all(Arrays.stream(ranks)
                .mapToObj(rank -> ask(rank, link, GroupMessage.Linked.class, ANSWER))
                .toList());
        return around.higherMembers(group, 0, ports)
                .compose(higher -> Blocking.run(
                        around.context(),
                        "linking",
                        () -> around.port().seat(key, 0).link(Set.of(), higher)))
                .compose(mesh -> others.onFailure(_ -> mesh.close()).map(mesh))
                .onSuccess(mesh -> use(lead, mesh, ranks))
                .onFailure(failure ->
                        Arrays.stream(ranks).forEach(rank -> troubles.put(rank, String.valueOf(failure.getMessage()))));
    }

    private void use(GroupLeader lead, Mesh mesh, int[] ranks) {
        if (ended) {
            mesh.close();
            return;
        }
        StageHelpers noted = Objects.requireNonNull(stage).helpers();
        var known = new TreeMap<>(accepted);
        lead.use(
                mesh,
                division -> noted.join(known.entrySet().stream()
                        .filter(each -> division.takesPart(each.getKey()))
                        .map(Map.Entry::getValue)
                        .toList()),
                lost -> around.context().runOnContext(_ -> broke(lost)));
        linkedNanos = System.nanoTime();
        Arrays.stream(ranks).forEach(troubles::remove);
        LOG.info(
                "computes layers {} together with {}",
                group.layers(),
                Arrays.stream(ranks).mapToObj(this::name).collect(Collectors.joining(", ")));
    }

    private void broke(MeshException lost) {
        if (System.nanoTime() - linkedNanos > PAUSES.longestNanos()) {
            breaks = 0;
        }
        failed(lost);
    }

    private void failed(Throwable failure) {
        if (!ended) {
            LOG.warn(
                    "computes layers {} alone for now: {}",
                    group.layers(),
                    Bounds.printable(String.valueOf(failure.getMessage())));
        }
        nextNanos = System.nanoTime() + PAUSES.nanos(breaks++);
    }

    private boolean isDue(int rank) {
        Long since = failedNanos.get(rank);
        return since == null || System.nanoTime() - since > RETRY_NANOS;
    }

    private void troubled(int rank, Throwable failure) {
        String told = String.valueOf(failure.getMessage());
        ErrorCode code = failure instanceof PeerRefusedException refusal ? refusal.code() : ErrorCode.INTERNAL;
        boolean passes = code == ErrorCode.WAITING || code == ErrorCode.NOT_READY;
        String why = code == ErrorCode.WAITING ? GroupMessage.Standing.FETCHING : told;
        if (!passes) {
            failedNanos.put(rank, System.nanoTime());
        }
        if (!why.equals(troubles.put(rank, why)) && !passes && !ended) {
            LOG.warn("node {} does not help with layers {}: {}", name(rank), group.layers(), Bounds.printable(why));
        }
    }

    private <T> Future<T> ask(int rank, GroupMessage question, Class<T> answer, Duration timeout) {
        return around.peers()
                .connect(group.members().get(rank))
                .compose(peer -> {
                    Surroundings.hostOf(peer);
                    return peer.ask(StreamKind.GROUP, GroupCodec.write(question), timeout);
                })
                .timeout(timeout.toMillis(), TimeUnit.MILLISECONDS)
                .map(GroupCodec::read)
                .map(reply -> {
                    if (!answer.isInstance(reply)) {
                        throw new MalformedException("it answered another question");
                    }
                    return answer.cast(reply);
                });
    }

    private String name(int rank) {
        return group.members().get(rank).id().toShortHex();
    }

    @Override
    public GroupMessage.Standing standing() {
        GroupLeader now = leader;
        if (now == null) {
            boolean opens = stage == null || busy;
            return new GroupMessage.Standing(
                    opens ? "its layers are not open yet" : "its layers run on a device, or page their experts", 0);
        }
        GroupFigures figures = now.figures();
        List<String> unlinked = helpers()
                .mapToObj(rank -> now.isLinked(rank) ? "" : troubles.getOrDefault(rank, "it is not linked yet"))
                .map(GroupVerticle::reportable)
                .toList();
        return new GroupMessage.Standing("", figures.tokens().getFirst(), figures, unlinked);
    }

    @Override
    public void end() {
        ended = true;
        if (leader != null) {
            leader.close();
        }
    }
}
