package shoal.verticles.group;

import io.vertx.core.Future;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.group.Mesh;
import shoal.bridge.kernel.host.HelperStage;
import shoal.bridge.kernel.host.HostKernels;
import shoal.codec.command.CommandException;
import shoal.codec.group.Assignment;
import shoal.codec.group.GroupMessage;
import shoal.codec.group.RowShares;
import shoal.codec.wire.ErrorCode;
import shoal.verticles.mesh.MeshPort;

/** Helps with another node's stage: fetches its rows, joins the leader's mesh, and computes on a thread of its own. */
final class TensorParallelWorker implements Membership {

    private static final Logger LOG = LoggerFactory.getLogger(TensorParallelWorker.class);
    private static final long RETRY_NANOS = TimeUnit.SECONDS.toNanos(30);

    /** A mesh that is being built. */
    private record Invited(HelperStage helper, MeshPort.Seat seat, int contextLength) {}

    private final Surroundings around;
    private final Assignment group;
    private final int rank;
    private final HostKernels kernels;
    private final AtomicLong tokens = new AtomicLong();
    private Future<HelperFile> file;
    private long failedNanos;
    private Future<?> settling = Future.succeededFuture();
    private long tokensAtLastLook;

    /** Completes when no thread uses the file any more. Invitations and meshes follow each other on it. */
    private Future<?> idle = Future.succeededFuture();

    private @Nullable Invited invited;
    private @Nullable Mesh mesh;

    /** Counts the meshes that were left, so that one which is finished too late is known. */
    private int rounds;

    private volatile boolean ended;

    TensorParallelWorker(Surroundings around, Assignment group, int rank, HostKernels kernels) {
        this.around = around;
        this.group = group;
        this.rank = rank;
        this.kernels = kernels;
        file = fetch();
    }

    private Future<HelperFile> fetch() {
        return Blocking.run(
                        around.context(),
                        "rows-" + group.layers(),
                        () -> new HelperFile(around, group, rank, kernels, () -> ended))
                .onSuccess(_ -> LOG.info(
                        "holds {} % of the rows of layers {}, to help node {}",
                        100 * group.deal().share(rank).held() / RowShares.WHOLE,
                        group.layers(),
                        group.leader().toShortHex()))
                .onFailure(failure -> {
                    failedNanos = System.nanoTime();
                    if (!ended) {
                        LOG.warn("cannot help with layers {}: {}", group.layers(), failure.getMessage());
                    }
                });
    }

    @Override
    public void tend() {
        if (file.failed() && System.nanoTime() - failedNanos > RETRY_NANOS) {
            file = fetch();
        } else if (file.succeeded()
                && settling.isComplete()
                && tokens.get() == tokensAtLastLook
                && file.result().isUnsettled()) {
            HelperFile held = file.result();
            settling = Blocking.run(around.context(), "settling", () -> {
                held.settle();
                return held;
            });
        }
        tokensAtLastLook = tokens.get();
    }

    @Override
    public GroupMessage.Standing standing() {
        return new GroupMessage.Standing(GroupVerticle.reportable(trouble()), tokens.get());
    }

    private String trouble() {
        return file.succeeded()
                ? ""
                : file.failed() ? String.valueOf(file.cause().getMessage()) : GroupMessage.Standing.FETCHING;
    }

    /** Leaves the present mesh, and gets ready for the next. */
    Future<GroupMessage> invite(GroupMessage.Invite invite) {
        if (!invite.deal().equals(group.deal()) || invite.rank() != rank) {
            throw GroupVerticle.noOrders();
        }
        if (!file.succeeded()) {
            throw new CommandException(file.failed() ? ErrorCode.INTERNAL : ErrorCode.WAITING, trouble());
        }
        leave();
        HelperFile held = file.result();
        Future<GroupMessage> listening = idle.transform(_ -> Blocking.run(around.context(), "invited", () -> {
                    held.load();
                    HelperStage helper = held.helper(invite.contextLength(), CacheType.of(invite.cacheType()));
                    if (!helper.schedule().equals(invite.schedule())) {
                        throw new CommandException("it computes this model in other steps than its leader");
                    }
                    return Map.entry(helper, around.port().port());
                }))
                .map(ready -> {
                    leave();
                    invited = ended
                            ? null
                            : new Invited(
                                    ready.getKey(), around.port().seat(invite.key(), rank), invite.contextLength());
                    return new GroupMessage.Listening(
                            ready.getValue(), around.host().kernels().keepsSumOrder());
                });
        idle = listening;
        return listening;
    }

    Future<GroupMessage> link(GroupMessage.Link link) {
        Invited next = invited;
        if (next == null || link.ports().size() != group.deal().shares().size()) {
            throw new CommandException("it was not invited");
        }
        invited = null;
        Set<Integer> lower = IntStream.range(0, rank)
                .filter(member -> member == 0 || link.ports().get(member - 1) != 0)
                .boxed()
                .collect(Collectors.toSet());
        Future<Mesh> linked = around.higherMembers(group, rank, link.ports())
                .compose(higher -> Blocking.run(
                        around.context(), "linking", () -> next.seat().link(lower, higher)))
                .onFailure(_ -> next.seat().close());
        int round = rounds;
        idle = linked.compose(built -> serve(next, built, round));
        return linked.map(new GroupMessage.Linked());
    }

    private Future<?> serve(Invited as, Mesh built, int round) {
        if (round != rounds) {
            built.close();
            return Future.succeededFuture();
        }
        mesh = built;
        return Blocking.run(
                        around.context(),
                        "helper-" + group.layers(),
                        () -> as.helper().serve(built, as.contextLength(), count -> {
                            tokens.addAndGet(count);
                            around.host().helped().run();
                        }))
                .onSuccess(why -> LOG.debug("the group of layers {} has ended: {}", group.layers(), why.getMessage()))
                .onFailure(
                        failure -> LOG.warn("helping with layers {} failed: {}", group.layers(), failure.toString()));
    }

    /** Ends the present mesh, and one that is being built. */
    void leave() {
        rounds++;
        if (mesh != null) {
            mesh.close();
        }
        if (invited != null) {
            invited.seat().close();
        }
        mesh = null;
        invited = null;
    }

    @Override
    public void end() {
        ended = true;
        leave();
        Future<HelperFile> last = file;
        idle.transform(_ -> last)
                .compose(held -> Blocking.run(around.context(), "closing", () -> {
                    held.close();
                    return held;
                }))
                .onFailure(failure ->
                        LOG.debug("the rows of layers {} were not closed: {}", group.layers(), failure.toString()));
    }
}
