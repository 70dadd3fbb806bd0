package shoal.verticles.membership;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import io.vertx.core.eventbus.ReplyException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.dht.DhtKeys;
import shoal.core.member.ControlPlane;
import shoal.core.member.Member;
import shoal.core.member.NotAdmittedException;
import shoal.core.member.Roster;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.PageAccessMessage;
import shoal.verticles.driver.BackoffTimer;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Order;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.PeerRefusedException;

/**
 * Keeps a machine's connections in step with the roster. Members exchange their records when they connect and after each change, so a removal
 * spreads without the owner; each member also calls on the administrators and the first successors at intervals. One event loop.
 */
public final class MembershipVerticle extends VerticleBase {
    public static final Duration CALL_INTERVAL = Duration.ofSeconds(5);
    /** While all answer, since a new roster is told at once. A connection without streams lasts twice as long. */
    private static final Duration REST = Duration.ofSeconds(30);

    private static final int CALLED_SUCCESSORS = 3;
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(10);

    /** A removed member has so long to hear the news before its connections are closed. Else it hears as a guest. */
    private static final Duration FAREWELL = Duration.ofMillis(500);

    /** The answers that end within this time make one piece of news. */
    private static final Duration USAGE_PAUSE = Duration.ofSeconds(2);

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final LocalSwarmRecords book;
    private final Duration callInterval;

    private final Set<NodeId> calling = new HashSet<>();
    private final Set<NodeId> unanswered = new HashSet<>();
    private List<NodeId> members = List.of();
    private List<Endpoint> toldAddresses = List.of();
    private Right right = Right.GUEST;
    private Grants told = new Grants(Set.of());
    private final List<Runnable> subscriptions = new ArrayList<>();
    private boolean isUsageDue;
    private RecordExchange exchange;
    private PersonLinks links;

    @SuppressWarnings("NullAway.Init") // they need the verticle's context
    public MembershipVerticle(PeerNetwork peers, CommandBus bus, LocalSwarmRecords book, Duration callInterval) {
        this.callInterval = callInterval;
        this.peers = peers;
        this.bus = bus;
        this.book = book;
    }

    @Override
    public Future<?> start() {
        exchange = new RecordExchange(context, book);
        links = new PersonLinks(peers, book);
        bus.answerLocally(BusAddresses.REDEEM_LINK, links::redeem);
        bus.answerLocally(
                BusAddresses.EXCHANGE_RECORDS,
                id -> peers.connect(id).compose(exchange::with).map(true));
        peers.onStream(StreamKind.MEMBERS, stream -> stream.onFrame(frame -> answer(stream, frame)));
        peers.onPeer(peer -> {
            if (peer.welcome() != null) {
                exchange.with(peer);
            }
            noteVersion(peer);
        });
        peers.connected().onSuccess(all -> all.forEach(this::noteVersion));
        peers.onOtherVersions(new PeerNetwork.OtherVersions() {
            @Override
            public void met(PeerConnection machine) {
                vertx.executeBlocking(Executors.callable(() -> book.versions().noteOther(machine)));
            }

            @Override
            public void order(FrameStream stream, MembershipFrame.Order order) {
                answer(stream, order);
            }
        });
        members = memberIds();
        right = book.right();
        told = Grants.of(book);
        subscriptions.add(book.onChange(() -> context.runOnContext(_ -> changed())));
        book.records().values().stream()
                .filter(replica -> replica != book.rosters)
                .forEach(replica ->
                        subscriptions.add(replica.onChange(() -> context.runOnContext(_ -> exchangeWithAll()))));
        book.usage().onCount(() -> context.runOnContext(_ -> counted()));
        introduce();
        call();
        var calls = new BackoffTimer(
                vertx, callInterval.toMillis(), Math.max(REST.toMillis(), callInterval.toMillis()), () -> {
                    boolean missesOne = !unanswered.isEmpty();
                    call();
                    vertx.executeBlocking(
                            Executors.callable(() -> book.records().values().forEach(ReplicatedRecord::save)), false);
                    return missesOne;
                });
        peers.onPeerLost(_ -> calls.wake());
        callOnMembers();
        return vertx.executeBlocking(Executors.callable(book::inherit), false);
    }

    private void noteVersion(PeerConnection peer) {
        if (peer.role() != Role.CLIENT
                && peer.right() != Right.GUEST
                && !peer.id().equals(book.machine())
                && peer.info().takes(StreamKind.MEMBERS)) {
            vertx.executeBlocking(Executors.callable(() -> book.versions().note(peer)));
        }
    }

    /** Members may know an address that the owner's machine no longer has. */
    private void callOnMembers() {
        List<Endpoint> now = book.roster().charter().addresses();
        if (book.isOwner() && !now.equals(toldAddresses)) {
            toldAddresses = now;
            book.roster().members().stream().skip(1).forEach(member -> peers.connect(member.id()));
        }
    }

    @Override
    public Future<?> stop() {
        subscriptions.forEach(Runnable::run);
        book.usage().onCount(() -> {});
        return isUsageDue ? flushUsage() : Future.succeededFuture();
    }

    private void introduce() {
        Roster roster = book.roster();
        roster.members().forEach(member -> introduce(member.id(), member.addresses()));
        introduce(book.owner(), roster.charter().addresses());
    }

    private void introduce(NodeId id, List<Endpoint> addresses) {
        if (!addresses.isEmpty()) {
            peers.introduce(new Contact(id, addresses));
        }
    }

    private List<NodeId> memberIds() {
        return book.roster().members().stream().map(Member::id).toList();
    }

    private void changed() {
        List<NodeId> now = memberIds();
        var removed = new LifecycleMessage.MembersRemoved(
                members.stream().filter(id -> !now.contains(id)).toList());
        members = now;
        bus.tell(BusAddresses.MEMBERS_REMOVED, removed);
        unanswered.retainAll(now);
        introduce();
        followRight();
        callOnMembers();
        exchangeWithAll()
                .timeout(FAREWELL.toMillis(), TimeUnit.MILLISECONDS)
                .transform(_ -> peers.readmit())
                .onComplete(_ -> bus.tell(BusAddresses.MEMBERS_DISCONNECTED, removed));
    }

    /** A machine that may coordinate names that role, in the DHT and in its hellos.  */
    private void followRight() {
        boolean changed = (right == Right.COORDINATE) != (book.right() == Right.COORDINATE);
        right = book.right();
        if (changed && right != Right.GUEST) {
            byte[] role = book.admission().role(Role.NODE).text().getBytes(StandardCharsets.UTF_8);
            bus.ask(
                    BusAddresses.ANNOUNCE,
                    new DhtMessage.Announce(
                            DhtKeys.cluster(book.roster().charter().cluster()), role));
        }
    }

    /** An administrator also calls on all members, which may know none of those that are left. */
    private void call() {
        Roster roster = book.roster();
        Stream<NodeId> others;
        if (book.isAdministrator() && book.administration().hasActs()) {
            others = roster.members().stream().map(Member::id);
        } else if (roster.isLarge()) {
            others = ControlPlane.of(roster, _ -> false).controllers().stream();
        } else {
            others = roster.successors()
                    .limit(book.isOwner() ? 0 : CALLED_SUCCESSORS)
                    .map(Member::id);
        }
        Stream.concat(book.administrators().stream(), others)
                .filter(id -> !id.equals(book.machine()))
                .forEach(this::call);
    }

    private void call(NodeId id) {
        if (calling.add(id)) {
            unanswered.add(id);
            peers.connect(id)
                    .onSuccess(_ -> unanswered.remove(id))
                    .compose(
                            exchange::with,
                            failure -> isTurnedAway(failure) ? callAsGuest(id) : Future.succeededFuture())
                    .onComplete(_ -> calling.remove(id));
        }
    }

    /** A machine that is silent, full or of another version would treat a guest no better, and a second handshake would only add to its work. */
    private static boolean isTurnedAway(Throwable failure) {
        return failure instanceof PeerRefusedException refused
                && refused.code() != ErrorCode.LOST
                && refused.code() != ErrorCode.BUSY
                && refused.code() != ErrorCode.VERSION;
    }

    private static boolean isRefusal(@Nullable Throwable failure) {
        return failure instanceof PeerRefusedException refused && refused.code() == ErrorCode.NOT_ALLOWED;
    }

    /** One of the two may lack the acts that admit the other, or that remove it. Those prove themselves, so they can pass between guests. */
    private Future<Void> callAsGuest(NodeId id) {
        List<Endpoint> addresses = id.equals(book.owner())
                ? book.roster().charter().addresses()
                : book.roster().member(id).map(Member::addresses).orElse(List.of());
        return peers.connectAsGuest(id.hash().toBytes(), addresses)
                .compose(peer -> exchange.asGuest(peer)
                        .transform(_ -> id.equals(book.owner())
                                        && !book.administration().hasActs()
                                ? askWhetherRemoved(peer)
                                : Future.succeededFuture())
                        .onComplete(_ -> peer.close()));
    }

    /** Any process at the owner's address could refuse a hello. On a guest's connection the owner's key is proven before it answers. */
    private Future<Void> askWhetherRemoved(PeerConnection owner) {
        return new MemberOrder.Standing()
                .sendTo(owner, ASK_TIMEOUT)
                .transform(answer -> isRefusal(answer.cause())
                        ? vertx.executeBlocking(() -> {
                            book.end();
                            return null;
                        })
                        : Future.succeededFuture());
    }

    private Future<?> exchangeWithAll() {
        Grants before = told;
        told = Grants.of(book);
        return (told.lacksAnyOf(before)
                        ? GossipTargets.audienceOfRemoval(peers, book)
                        : GossipTargets.audience(peers, book))
                .compose(all -> Future.join(all.stream().map(exchange::with).toList()));
    }

    private void counted() {
        if (!isUsageDue) {
            isUsageDue = true;
            vertx.setTimer(USAGE_PAUSE.toMillis(), _ -> flushUsage());
        }
    }

    private Future<?> flushUsage() {
        isUsageDue = false;
        return vertx.executeBlocking(Executors.callable(book.usage()::flush), false);
    }

    private void answer(FrameStream stream, Frame question) {
        PeerConnection peer = stream.peer();
        Future<? extends Frame> answer = question instanceof MembershipFrame.Order order
                ? Future.succeededFuture().compose(_ -> reply(peer, order))
                : vertx.executeBlocking(() -> answerStranger(peer, question), false);
        answer.onSuccess(frame -> stream.send(frame).onSuccess(_ -> stream.end()))
                .onFailure(failure -> stream.refuse(code(failure), String.valueOf(failure.getMessage())));
    }

    private Future<Frame> reply(PeerConnection peer, MembershipFrame.Order order) {
        Future<?> reply = peer.id().equals(peers.nodeId()) ? obeyUser(order) : answerMember(peer, order);
        return reply.map(OrderCodec::frame);
    }

    private Future<?> obeyUser(MembershipFrame.Order frame) {
        return OrderCodec.readOrder(frame) instanceof Order<?> order
                ? bus.give(order)
                : Future.failedFuture("the running Shoal does not know this order. Run: shoal restart");
    }

    private Future<?> answerMember(PeerConnection peer, MembershipFrame.Order frame) {
        if (peer.right() == Right.GUEST) {
            throw notTaken(frame);
        }
        return switch (OrderCodec.readMemberOrder(frame)) {
            case null -> throw notTaken(frame);
            case MemberOrder.Standing _ -> Future.succeededFuture(new Reply.Done());
            case MemberOrder.Capacity order -> bus.ask(BusAddresses.CAPACITY, order);
            case MemberOrder.SweepCaches order -> bus.ask(BusAddresses.SWEEP_CACHES, order);
            case MemberOrder.Warnings order -> bus.ask(BusAddresses.WARNINGS, order);
            case MemberOrder.Program order -> bus.ask(BusAddresses.PROGRAM, order);
            case MemberOrder.ProgramPart order -> bus.ask(BusAddresses.PROGRAM_PART, order);
            case MemberOrder.Requests _, MemberOrder.CancelRequests _
            when !book.administrators().contains(peer.id()) -> throw notTaken(frame);
            case MemberOrder.Requests order -> bus.ask(BusAddresses.REQUESTS, order);
            case MemberOrder.CancelRequests order -> bus.ask(BusAddresses.CANCEL_REQUESTS, order);
            case MemberOrder.Entrance order ->
                bus.ask(BusAddresses.ENTRANCE_ORDER, new PageAccessMessage.EntranceOrder(peer.id(), order));
            case MemberOrder.RedeemLink order -> vertx.executeBlocking(() -> links.answer(peer, order), false);
            case MemberOrder.Leave _ -> vertx.executeBlocking(() -> letGo(peer, frame), false);
        };
    }

    private Reply.Done letGo(PeerConnection peer, MembershipFrame.Order frame) throws IOException {
        if (!book.isAdministrator()) {
            throw notTaken(frame);
        }
        new Administrator(book).letGo(peer.id());
        return new Reply.Done();
    }

    private Frame answerStranger(PeerConnection peer, Frame question) throws IOException {
        switch (question) {
            case MembershipFrame.Redeem wish
            when book.isAdministrator() -> {
                return new Administrator(book).admit(wish, peer);
            }
            case MembershipFrame.Records _
            when peer.right() != Right.GUEST -> {
                return exchange.answer(ExchangePeer.of(peer), RecordUpdate.of(question))
                        .toFrame();
            }
            case MembershipFrame.RosterNews news
            when peer.right() != Right.GUEST -> {
                book.consider(news, ExchangePeer.of(peer));
                return book.news();
            }

            case MembershipFrame.Redeem _ ->
                throw new NotAdmittedException(
                        "the machine that made the invitation is no administrator any more. Ask for another.");
            case MembershipFrame.RosterNews news -> {
                return book.considerGuest(news, peer.id())
                        .orElseThrow(() -> new NotAdmittedException("the roster is told to members alone."));
            }
            default -> throw notTaken(question);
        }
    }

    private static PeerRefusedException notTaken(Frame question) {
        return new PeerRefusedException(ErrorCode.NOT_ALLOWED, question.type() + " is not taken from this machine.");
    }

    private static ErrorCode code(Throwable failure) {
        return switch (failure) {
            case PeerRefusedException refused -> refused.code();
            case CommandException coded when !(coded instanceof CommandBus.LocalFailure) -> coded.code();
            case NotAdmittedException _ -> ErrorCode.NOT_ALLOWED;
            case MalformedException _ -> ErrorCode.MALFORMED;
            case ReplyException _ -> ErrorCode.NOT_READY;
            default -> ErrorCode.INTERNAL;
        };
    }
}
