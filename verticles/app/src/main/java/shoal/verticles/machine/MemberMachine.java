package shoal.verticles.machine;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.Stream;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.member.Member;
import shoal.codec.wire.Right;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.client.Blocking;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.inferencestage.StageHost;
import shoal.verticles.launcher.RoleProcess;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.models.ModelsVerticle;
import shoal.verticles.order.Reply;

/** What {@code shoal join} runs: a machine that coordinates for as long as the roster lets this machine take over. */
public final class MemberMachine implements AutoCloseable {

    private final Environment environment;
    private final MachineSettings settings;
    private final SwarmBook book;
    private final MachineProcess machine;
    private final CompletableFuture<Boolean> started = new CompletableFuture<>();
    private final Departure departure = new Departure();
    private final AddressWatch addresses;

    public MemberMachine(Environment environment, MachineSettings settings, SwarmBook book) throws IOException {
        this.environment = environment;
        this.settings = settings;
        this.book = book;
        machine = new MachineProcess(environment, settings, book);
        addresses = new AddressWatch(settings, machine.withPage(new MemberReach(environment, settings, book, machine)));
    }

    /**
     * @param listener gets the bus before the machine can be given work
     * @param mirrored is told when the machine has the whole models, if it is to fetch them
     */
    public Reply.Pages start(Consumer<CommandBus> listener, Runnable mirrored)
            throws IOException, InterruptedException {
        requireFits();
        Profile shared = settings.profile();
        boolean reachable =
                book.roster().member(book.machine()).filter(Member::reachable).isPresent();
        RoleProcess process = machine.start(
                reader -> reader.option(
                                "the roster",
                                "bootstrap",
                                bootstraps(Stream.concat(
                                                Stream.of(book.owner()),
                                                book.administrators().stream().filter(id -> !id.equals(book.machine())))
                                        .distinct()))
                        .set("relay.serve="
                                + Objects.requireNonNullElse(shared.relay().serve(), reachable)),
                (_, reader) -> {
                    SettingScope.apply(book.roster().charter(), reader);
                    reader.option("the roster", "bootstrap", bootstraps(Stream.of(book.owner(), book.machine())));
                },
                listener.andThen(bus -> bus.listen(Addresses.MIRRORED, _ -> mirrored.run())));
        RoleProcess.Running node = process.running();
        var view = new SwarmView(node, book, machine.page(), settings.software());
        node.deploy(new ModelsVerticle(
                environment,
                node.peers(),
                node.bus(),
                node.profile(),
                node.store(),
                book,
                StageHost.memoryBytes(node.profile().compute())));
        node.deploy(new OrderDesk(environment, node, book, view, departure, started));
        addresses.start();
        return Blocking.await(view.pages());
    }

    /** As {@link RoleProcess#holdsLayers}. Any thread may ask. */
    public boolean holdsLayers() {
        return machine.holdsLayers();
    }

    /** The standby also hands the models out, so it is the last bootstrap. */
    private List<String> bootstraps(Stream<NodeId> first) {
        Stream<NodeId> standby =
                book.roster().standby().map(Member::id).filter(id -> !id.equals(book.machine())).stream();
        return Stream.concat(first, standby)
                .map(id -> Endpoint.of(id).toString())
                .toList();
    }

    /** While this machine coordinates, tells what requests wait for, or an empty text when a pipeline stands. */
    public void onPipeline(Consumer<String> listener) {
        machine.onPipeline(listener);
    }

    /**
     * Follows the roster until the membership ends.
     *
     * @return whether this machine left by its user's will; else it was removed
     * @throws IOException if the machine fails
     */
    public boolean run() throws IOException, InterruptedException {
        while (book.right() != Right.GUEST) {
            requireFits();

            machine.awaitChange(Duration.ofDays(1));
        }
        book.end();
        return departure.await();
    }

    private void requireFits() {
        settings.requireFits(book.roster().charter().isPrivate(), "Start shoal join without it.");
    }

    /** Lets the command go on that has started this machine in the background. */
    public void hasToldItsStart() {
        started.complete(true);
    }

    @Override
    public void close() {
        addresses.close();
        machine.close();
    }
}
