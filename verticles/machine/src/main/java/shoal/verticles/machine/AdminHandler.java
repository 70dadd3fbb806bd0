package shoal.verticles.machine;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.core.member.InvitationCode;
import shoal.core.member.Member;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.engine.model.CacheSetting;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.ProfileException;
import shoal.verticles.coordinator.nodes.NodeCommandClient;
import shoal.verticles.gpu.GpuAdminHandler;
import shoal.verticles.identity.LocalProof;
import shoal.verticles.install.ProgramDistributor;
import shoal.verticles.launcher.Machine;
import shoal.verticles.machine.client.RecordReplies;
import shoal.verticles.machine.settings.EnvironmentSettings;
import shoal.verticles.machine.settings.SettingScope;
import shoal.verticles.membership.Administrator;
import shoal.verticles.membership.CacheClearing;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;
import tools.jackson.databind.JsonNode;

/** Carries out the administrative requests, the orders, of this machine's user. */
final class AdminHandler extends VerticleBase {
    private static final Duration OWNER_TIMEOUT = Duration.ofSeconds(5);

    private static final Duration HEADER_TIMEOUT = Duration.ofSeconds(20);

    /** The process ends with the membership, so the answer gets a head start. */
    private static final Duration LAST_ANSWER = Duration.ofMillis(300);

    /** The keys that {@link Machine#change} applies. */
    private static final Set<String> LIVE_KEYS = Set.of(
            "store.quotaBytes",
            "api.keepAliveSeconds",
            "compute.memoryBytes",
            "compute.threads",
            "compute.device",
            "compute.deviceLayers");

    private final Machine machine;
    private final CapacitySurvey survey;
    private final ProgramDistributor programs;
    private final GpuAdminHandler gpu;
    private final Machine.Running node;
    private final LocalSwarmRecords book;
    private final SwarmView view;
    private final Departure departure;
    private final Drain drain;
    private final RosterMembership membership;
    private final CompletionStage<?> started;

    /**
     * @param started completes once the console has said how the start went
     */
    AdminHandler(
            Machine machine,
            Path store,
            LocalSwarmRecords book,
            SwarmView view,
            Departure departure,
            Drain drain,
            RosterMembership membership,
            CompletionStage<?> started) {
        this.machine = machine;
        this.membership = membership;
        this.started = started;
        node = machine.running();
        survey = new CapacitySurvey(node, () -> machine.profile().compute().threadCount(), book);
        this.book = book;
        programs = new ProgramDistributor(node.peers(), node.bus(), book);
        gpu = new GpuAdminHandler(node.peers().vertx(), machine.environment(), store, machine);
        this.view = view;
        this.departure = departure;
        this.drain = drain;
    }

    @Override
    public Future<?> start() {
        survey.answerMembers();
        programs.answerMembers();
        new MachineWarnings(machine).answerMembers();
        node.bus().answerLocally(BusAddresses.ORDER, this::carryOut);
        return Future.succeededFuture();
    }

    private Future<? extends Reply> carryOut(Order<?> order) {
        var people = new PeopleAdminHandler(node.bus(), book.people());

        return switch (order) {
            case Order.Status() -> view.status();
            case Order.Members() -> view.members();
            case Order.Page() -> Future.succeededFuture(page());
            case Order.Started() -> Future.fromCompletionStage(started, context).map(new Reply.Done());
            case Order.Capacities(List<String> types) -> survey.all(types);
            case Order.Header(String model) -> header(model).map(Reply.Header::new);
            case Order.KvCache(String model) ->
                int8Obstacle(Hash256.parse(model)).map(Reply.KvCache::new);
            case Order.Invite invite -> vertx.executeBlocking(() -> invite(invite));
            case Order.OfferProgram(String invitation) -> programs.offer(invitation);
            case Order.Programs() -> programs.ofAdministrators();
            case Order.ProgramPart wish -> programs.fetch(wish);
            case Order.Withdraw(List<String> tickets) ->
                vertx.executeBlocking(() -> {
                    new Administrator(book)
                            .withdraw(tickets.stream().map(Hash256::parse).collect(Collectors.toSet()));
                    return new Reply.Done();
                });
            case Order.Remove(String member) -> named(() -> new Administrator(book).remove(member));
            case Order.Appoint(String member) -> named(() -> new Administrator(book).appoint(member));
            case Order.Dismiss(String member) -> named(() -> new Administrator(book).dismiss(member));
            case Order.Leave() -> leave().map(Reply.Left::new);
            case Order.Drain step -> drain.carryOut(step);
            case Order.People() -> Future.succeededFuture(RecordReplies.people(book.people()));
            case Order.AddPerson add ->
                view.page() == null && book.isAdministrator()
                        ? Future.failedFuture(
                                "this machine serves no page. Add people at another administrator, or: shoal config set api.enabled true")
                        : people.add(vertx, add);
            case Order.SetPerson set -> vertx.executeBlocking(() -> people.set(set));
            case Order.RemovePerson remove -> vertx.executeBlocking(() -> people.remove(remove));
            case Order.ClearCaches wish -> new CacheClearing(node.peers(), node.bus(), book).clear(wish.scope());
            case Order.Configure(String key, JsonNode value) ->
                vertx.executeBlocking(() -> {
                    new Administrator(book).configure(key, value.toString());
                    return new Reply.Done();
                });
            case Order.Setting(String key, JsonNode value) -> vertx.executeBlocking(() -> apply(key, value), false);
            case Order.Gpu() -> gpu.state();
            case Order.TryGpu() -> gpu.tryGpu();
            case Order.InstallGgml(boolean agreed) -> gpu.answerOffer(agreed);
            case Order.Variables() ->
                Future.succeededFuture(new Reply.Variables(
                        new EnvironmentSettings(machine.environment().variables()).ofDownloads()));
        };
    }

    private Future<Reply.Named> named(Callable<Member> act) {
        return vertx.executeBlocking(act).map(member -> new Reply.Named(member.name()));
    }

    private Reply.Setting apply(String key, JsonNode value) throws IOException {
        if (LIVE_KEYS.contains(key)) {
            try {
                machine.change(profile -> profile.withSetting(key, value));
            } catch (ProfileException refused) {
                return new Reply.Setting(false, refused.getMessage());
            }
        } else if (SettingScope.of(key) == SettingScope.SWARM
                && book.isOwner()
                && !book.roster().charter().isPrivate()) {
            new Administrator(book)
                    .amend(charter -> charter.withSetting(key, value.toString())); // The models load anew.
        } else {
            return new Reply.Setting(false, null);
        }
        return new Reply.Setting(true, null);
    }

    private Future<String> int8Obstacle(Hash256 model) {
        var members = new MemberNodes(
                book, new NodeCommandClient(node.bus(), node.peers().nodeId()));
        return members.ask()
                .map(all -> members.cacheChoice(CacheSetting.DEFAULT, all).obstacle(model));
    }

    /** Where a file with the model's header lies; empty if no machine has sent it in time. */
    private Future<String> header(String model) {
        if (!(book.models().list().find(model).map(ModelEntry::files).orElse(null) instanceof ModelFiles files)) {
            return Future.succeededFuture("");
        }
        var wish = new TransferMessage.FetchFile(
                files.root(),
                files.weights().name(),
                List.of(),
                new TransferMessage.Part.Header(),
                files.weights().size(),
                null);
        return node.bus()
                .ask(BusAddresses.FETCH, wish)
                .map(fetched -> fetched.path().toAbsolutePath().toString())
                .timeout(HEADER_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .otherwise("");
    }

    private Reply.Page page() {
        String file = machine.profile().api().keyFile();
        return new Reply.Page(
                view.page(),
                view.page() instanceof String page ? LocalProof.ownPage(page) : null,
                file == null ? null : Path.of(file).toAbsolutePath().toString());
    }

    private Reply.Invitation invite(Order.Invite order) throws IOException {
        Right right = order.right();
        boolean mayCoordinate = !Boolean.FALSE.equals(order.mayCoordinate()) && right.includes(Right.COMPUTE);
        InvitationCode code = membership.invite(
                Boolean.TRUE.equals(order.otherHome()),
                () -> new Administrator(book)
                        .invite(
                                right,
                                Duration.ofSeconds(order.seconds()),
                                order.uses(),
                                mayCoordinate,
                                node.peers().advertised()));
        return new Reply.Invitation(
                code.text(), Hash256.sha256(code.ticket().duplicate()).toShortHex(), mayCoordinate);
    }

    /** Others take the layers over first, so that no answer waits. Completes with whether an administrator has heard of it. */
    private Future<Boolean> leave() {
        if (book.isOwner()) {
            return Future.failedFuture("the owner cannot leave its swarm.");
        }
        departure.begin();
        // Its own coordinators would keep it waiting where no other machine is left.
        return vertx.executeBlocking(Executors.callable(machine.coordinators()::close), false)
                .transform(_ -> node.bus().ask(BusAddresses.LEAVE, new LifecycleMessage.Leave()))
                .transform(_ -> handOverRecords())
                .transform(_ -> tellLeaving())
                .map(true)
                .otherwise(false)
                .onComplete(_ -> vertx.setTimer(
                        LAST_ANSWER.toMillis(),
                        _ -> vertx.executeBlocking(() -> {
                                    book.end();
                                    return null;
                                })
                                .onComplete(_ -> departure.answered())));
    }

    /** This machine may be the only one that has heard of a change. */
    private Future<?> handOverRecords() {
        return Future.join(book.roster().members().stream()
                        .filter(member -> !member.id().equals(book.machine()))
                        .map(member -> node.bus().ask(BusAddresses.EXCHANGE_RECORDS, member.id()))
                        .toList())
                .timeout(OWNER_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
    }

    private Future<?> tellLeaving() {
        Future<Reply.Done> told = Future.failedFuture("no administrator answers");
        for (NodeId id : book.administrators()) {
            told = id.equals(book.machine())
                    ? told
                    : told.recover(_ -> node.peers()
                            .connect(id)
                            .compose(peer -> new MemberOrder.Leave().sendTo(peer, OWNER_TIMEOUT))
                            .timeout(OWNER_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS));
        }
        return told;
    }
}
