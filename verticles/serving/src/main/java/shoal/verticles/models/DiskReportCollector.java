package shoal.verticles.models;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;
import shoal.codec.wire.StreamKind;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.LifecycleInput;
import shoal.core.member.ControlPlane;
import shoal.core.member.Member;
import shoal.core.models.DiskMessage;
import shoal.core.models.DiskReport;
import shoal.core.models.DiskSurvey;
import shoal.core.models.MemberDisk;
import shoal.core.models.ModelList;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.membership.GossipTargets;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/**
 * Asks the members what their disks hold. A report is about a list of models, so two machines with different lists first exchange their records.
 * Its methods may be called on any thread.
 */
final class DiskReportCollector {
    private static final Logger LOG = LoggerFactory.getLogger(DiskReportCollector.class);
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(30);

    private static final long PATIENCE_SECONDS = 3;

    private final Context context;
    private final PeerNetwork peers;
    private final CommandBus bus;
    private final LocalSwarmRecords book;
    private final Callable<DiskMessage> own;
    private final DiskMemory memory;
    private final AtomicReference<ModelList> toldList;

    /** Each member's last report. The cluster state gets it too, and says whether it still counts. */
    private final Map<NodeId, DiskMessage> told;

    private volatile Listener listener = new Listener() {};

    interface Listener {
        /** Another machine's files or intent have changed. */
        default void heardNews() {}

        /** Takes a question's attachment, and returns that of the answer. It may block. */
        default DiskMessage.@Nullable Attachment answer(DiskMessage.Attachment question) {
            return null;
        }
    }

    /** It blocks. */
    DiskReportCollector(
            Context context, PeerNetwork peers, CommandBus bus, LocalSwarmRecords book, Callable<DiskMessage> own)
            throws IOException {
        this.bus = bus;
        this.context = context;
        this.peers = peers;
        this.book = book;
        this.own = own;
        toldList = new AtomicReference<>(book.models().list());
        memory = new DiskMemory(book.models());
        told = new ConcurrentHashMap<>(memory.reports());
        told.forEach((machine, last) ->
                bus.tell(BusAddresses.CLUSTER_STATE_UPDATES, new LifecycleInput.Disk(machine, last.report(), false)));
    }

    /** On the context. */
    void start(Listener news) {
        listener = news;
        peers.onStream(
                StreamKind.MODELS,
                stream -> stream.onFrame(frame -> context.executeBlocking(() -> take(stream.peer(), frame), false)
                        .compose(question -> attachmentFor(question.message())
                                .compose(attachment ->
                                        context.executeBlocking(() -> news(stream.peer(), attachment), false)))
                        .onSuccess(answer -> stream.send(answer).onSuccess(_ -> stream.end()))
                        .onFailure(
                                failure -> stream.refuse(ErrorCode.MALFORMED, String.valueOf(failure.getMessage())))));
        peers.onPeer(peer -> {
            if (peer.welcome() != null
                    && (!isLarge()
                            || ControlPlane.of(book.roster(), _ -> false).includes(peer.id())
                            || book.isOwner())) {
                exchange(peer, null);
            }
        });
        if (isLarge()) {
            context.executeBlocking(this::lookAtOwn, false);
            spread();
        } else {
            call(_ -> true, (_, _) -> {});
        }
    }

    private Future<DiskMessage.@Nullable Attachment> attachmentFor(DiskMessage question) {
        return question.attachment() instanceof DiskMessage.Attachment attached
                ? apart(() -> listener.answer(attached))
                : Future.succeededFuture();
    }

    /** Takes no worker, since all of them may be waiting for a survey: an eviction does so on one. */
    private <T extends @Nullable Object> Future<T> apart(Callable<T> work) {
        var result = new CompletableFuture<T>();
        Thread.ofVirtual().name("disk-reports").start(() -> {
            try {
                result.complete(work.call());
            } catch (Exception | Error failure) {
                result.completeExceptionally(failure);
            }
        });
        return Future.fromCompletionStage(result, context);
    }

    boolean isLarge() {
        return book.roster().isLarge();
    }

    /** The models' listeners are also told of each new member, which changes no disk. */
    void spreadIfListChanged() {
        ModelList list = book.models().list();
        if (!list.equals(toldList.getAndSet(list)) || !isLarge()) {
            spread();
        }
    }

    void spread() {
        context.runOnContext(_ ->
                GossipTargets.audience(peers, book).onSuccess(all -> all.forEach(peer -> exchange(peer, null))));
    }

    void remind(NodeId machine) {
        context.runOnContext(_ -> peers.connect(machine).onSuccess(peer -> exchange(peer, new DiskMessage.Reminder())));
    }

    /** Returns null if the machine has not replied in the time of a survey and its own. It blocks. */
    @Nullable DiskMessage ask(NodeId machine, DiskMessage.Attachment question) {
        return bus.await(Future.<DiskMessage>future(done -> context.runOnContext(_ -> peers.connect(machine)
                .compose(peer -> exchange(peer, question))
                .timeout(2 * PATIENCE_SECONDS, TimeUnit.SECONDS)
                .otherwiseEmpty()
                .onComplete(done))));
    }

    /** Asks the members that are not known to be off, which also brings the lists into step. It blocks. */
    DiskSurvey survey() {
        return survey(_ -> true);
    }

    /** In a large swarm, the same among the controllers alone if they are enough: they usually have each model. */
    DiskSurvey surveyUntil(Predicate<DiskSurvey> isEnough) {
        if (isLarge()) {
            ClusterState swarm = bus.await(bus.clusterState(false));
            ControlPlane plane = ControlPlane.of(book.roster(), id -> swarm.presence(id) == ClusterState.Presence.OFF);
            DiskSurvey all = survey(plane::includes);
            var asked = new DiskSurvey(
                    all.list(),
                    all.machines().stream()
                            .filter(seen -> plane.includes(seen.member().id()))
                            .toList());
            if (isEnough.test(asked)) {
                return asked;
            }
        }
        return survey();
    }

    private DiskSurvey survey(Predicate<NodeId> whom) {
        Replies replies = replies(whom);
        var reports = new HashMap<NodeId, DiskReport>();
        replies.byMachine.forEach((machine, reply) -> reports.put(machine, reply.report()));
        return bus.await(bus.clusterState(false)).survey(replies.list).withReplies(reports);
    }

    /** All members' disks by their last reports, without a question to any. It blocks. */
    List<MemberDisk> known() {
        ClusterState swarm = bus.await(bus.clusterState(false));
        List<Member> members = book.roster().members();
        // A member of another version reports nothing, but its disk is not lost, and its copies must not be replaced.
        Function<NodeId, ClusterState.Presence> presenceOf =
                id -> book.versions().runsOther(id) ? ClusterState.Presence.ON : swarm.presence(id);
        Function<ClusterState.Presence, Set<NodeId>> with = presence -> members.stream()
                .map(Member::id)
                .filter(id -> presenceOf.apply(id) == presence)
                .collect(Collectors.toSet());
        Map<NodeId, Long> offSince = memory.offSince(
                with.apply(ClusterState.Presence.OFF),
                with.apply(ClusterState.Presence.ON),
                book.clock().millis());
        return members.stream()
                .map(member -> {
                    NodeId id = member.id();
                    DiskMessage last = told.getOrDefault(id, DiskMessage.NONE);
                    return presenceOf.apply(id) == ClusterState.Presence.OFF
                            ? last.of(member, MemberDisk.State.OFF, offSince.getOrDefault(id, 0L))
                            : last.of(member, hasTold(swarm, id) ? MemberDisk.State.ON : MemberDisk.State.UNHEARD, 0);
                })
                .toList();
    }

    /** Asks these for new reports. It blocks. */
    void refresh(Predicate<NodeId> whom) {
        replies(whom);
    }

    /** As {@link #known}, but only this machine and those of these that reply to a question now count as on. It blocks. */
    List<MemberDisk> confirmed(Predicate<NodeId> whom) {
        Map<NodeId, DiskMessage> replies = replies(whom.or(book.machine()::equals)).byMachine;
        return known().stream()
                .map(disk -> replies.get(disk.id()) instanceof DiskMessage reply
                        ? reply.of(disk.member(), MemberDisk.State.ON, 0)
                        : disk.id().equals(book.machine())
                                ? DiskMessage.NONE.of(disk.member(), MemberDisk.State.ON, 0)
                                : disk.isOn() ? disk.unheard() : disk)
                .toList();
    }

    private boolean hasTold(ClusterState swarm, NodeId machine) {
        return swarm.machines().get(machine) instanceof ClusterState.Seen seen
                && seen.presence() == ClusterState.Presence.ON
                && seen.hasToldDisk()
                && told.containsKey(machine);
    }

    private record Replies(ModelList list, Map<NodeId, DiskMessage> byMachine) {}

    private Replies replies(Predicate<NodeId> whom) {
        while (true) {
            ModelList list = book.models().list();
            var replies = new ConcurrentHashMap<NodeId, DiskMessage>();
            bus.await(Future.<Void>future(
                    done -> context.runOnContext(_ -> call(whom, replies::put).onComplete(_ -> done.complete()))));
            if (list.equals(book.models().list())) { // A report from before a change would lack the new model.
                return new Replies(list, Map.copyOf(replies));
            }
        }
    }

    /** The cluster state says for whom it is worth waiting. */
    private Future<?> call(Predicate<NodeId> whom, BiConsumer<NodeId, DiskMessage> replied) {
        var asked = new HashMap<NodeId, Future<?>>();
        for (NodeId id :
                book.roster().members().stream().map(Member::id).filter(whom).toList()) {
            Future<DiskMessage> reply = id.equals(book.machine())
                    ? apart(this::lookAtOwn)
                    : peers.connect(id)
                            .compose(peer -> exchange(peer, null))
                            .timeout(PATIENCE_SECONDS, TimeUnit.SECONDS);
            asked.put(id, reply.andThen(end -> {
                if (end.succeeded()) {
                    replied.accept(id, end.result());
                }
            }));
        }
        LOG.debug("asking {} machines for their disks", asked.size());
        return bus.clusterState(true).compose(swarm -> {
            asked.keySet().removeIf(id -> swarm.presence(id) == ClusterState.Presence.OFF);
            return Future.join(List.copyOf(asked.values()));
        });
    }

    /** Gives the peer's reply. */
    private Future<DiskMessage> exchange(PeerConnection peer, DiskMessage.@Nullable Attachment attachment) {
        if (!peer.info().isMachine(Right.FILES)) {
            return Future.succeededFuture(DiskMessage.NONE);
        }
        return exchangeOnce(peer, attachment)
                .compose(answer -> answer.differs
                        ? bus.ask(BusAddresses.EXCHANGE_RECORDS, peer.id())
                                .transform(_ -> exchangeOnce(peer, attachment))
                        : Future.succeededFuture(answer))
                .map(Taken::message)
                .onFailure(failure -> LOG.debug("no models from {}: {}", peer, failure.getMessage()));
    }

    private Future<Taken> exchangeOnce(PeerConnection peer, DiskMessage.@Nullable Attachment attachment) {
        return context.executeBlocking(() -> news(peer, attachment), false)
                .compose(question -> peer.ask(StreamKind.MODELS, question, ASK_TIMEOUT))
                .compose(answer -> context.executeBlocking(() -> take(peer, answer), false));
    }

    /** The report is made first, so that a pull that it lacks is in the list. */
    private MembershipFrame.Models news(PeerConnection peer, DiskMessage.@Nullable Attachment attachment)
            throws Exception {
        byte[] disk = lookAtOwn().with(attachment).toBytes();
        return new MembershipFrame.Models(book.models().digestFor(peer), ByteBuffer.wrap(disk));
    }

    /** @param message {@link DiskMessage#NONE} unless it is from a member. @param differs whether the peer's list still differs */
    private record Taken(DiskMessage message, boolean differs) {}

    private Taken take(PeerConnection peer, Frame frame) {
        if (!(frame instanceof MembershipFrame.Models news)) {
            throw new MalformedException("frame " + frame.type() + " tells no models");
        }
        boolean differs = !news.digest().equals(book.models().digestFor(peer));
        if (book.roster().member(peer.id()).isEmpty()) {
            return new Taken(DiskMessage.NONE, differs);
        }
        DiskMessage message = DiskMessage.parse(Frame.copy(news.disk()));
        DiskMessage before = told.getOrDefault(peer.id(), DiskMessage.NONE);
        note(peer.id(), message.lasting());
        if (message.isNewsAfter(before)) {
            listener.heardNews();
        }
        return new Taken(message, differs);
    }

    /** One at a time, or a slow report from before a pull would replace one from after it. It blocks. */
    synchronized DiskMessage lookAtOwn() throws Exception {
        DiskMessage now = own.call();
        note(book.machine(), now.lasting());
        return now;
    }

    /** It blocks. */
    private void note(NodeId machine, DiskMessage message) {
        tell(machine, message);
        memory.note(machine, message);
    }

    private void tell(NodeId machine, DiskMessage message) {
        told.put(machine, message);
        bus.tell(BusAddresses.CLUSTER_STATE_UPDATES, new LifecycleInput.Disk(machine, message.report(), true));
    }
}
