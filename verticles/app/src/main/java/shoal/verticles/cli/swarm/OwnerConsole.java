package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import shoal.codec.wire.Right;
import shoal.core.lifecycle.ModelState;
import shoal.core.member.Charter;
import shoal.core.member.Member;
import shoal.core.member.Roster;
import shoal.core.models.SwarmModel;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.LocalProof;
import shoal.verticles.machine.DownloadingModel;
import shoal.verticles.machine.OwnerMembership;
import shoal.verticles.membership.Administrator;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.AddressScopes;

/** Tells the owner where the models run, how others join, and which members come and go. It prints from a thread of its own. */
final class OwnerConsole implements AutoCloseable {
    /** A model that is slow to load, or needs more machines, must not hold the invitation back. */
    private static final Duration INVITATION_DELAY = Duration.ofSeconds(15);

    /** A coordinator that has just started waits for the node beside it too, which is no news. */
    private static final Duration OWN_NODE_DELAY = Duration.ofSeconds(4);

    private static final Duration POLL = Duration.ofSeconds(1);

    private static final Duration ARRIVAL_INTERVAL = Duration.ofSeconds(10);

    private final Environment environment;
    private final OwnerMembership owner;
    private final LocalSwarmRecords book;
    private final ProgressDisplay out;
    private final boolean invites;
    private final Semaphore news = new Semaphore(0);
    private final Map<String, String> said = new HashMap<>();
    private final Set<String> arrived = new HashSet<>();
    private long nextArrivalNanos = System.nanoTime();
    private final Thread thread = Thread.ofPlatform().daemon().name("console").unstarted(this::run);
    private volatile boolean isClosed;
    private Roster roster;

    private boolean waitsForMachines;
    private boolean hasStarted;
    private long waitsSinceNanos = System.nanoTime();

    OwnerConsole(
            Environment environment,
            OwnerMembership owner,
            LocalSwarmRecords book,
            ProgressDisplay out,
            boolean invites) {
        this.environment = environment;
        this.out = out;
        this.owner = owner;
        this.book = book;
        this.invites = invites;
        roster = book.roster();
    }

    void start() {
        owner.onPipeline(_ -> news.release());
        book.onChange(news::release);
        thread.start();
    }

    @Override
    public void close() {
        isClosed = true;
        thread.interrupt();
    }

    private void run() {
        try {
            follow();
        } catch (IOException | InterruptedException | RuntimeException failure) {
            if (!isClosed) {
                environment.note("shoal: " + ErrorLine.of(failure));
            }
        }
    }

    private void follow() throws IOException, InterruptedException {
        long until = System.nanoTime() + INVITATION_DELAY.toNanos();
        while (!tellModels(System.nanoTime() - until > 0)
                && System.nanoTime() - until < POLL.toNanos()
                && !waitsForMachines
                && owner.arriving().isEmpty()) {
            news.tryAcquire(POLL.toMillis(), TimeUnit.MILLISECONDS);
        }
        if (said.isEmpty()) {
            out.println(
                    kept().isEmpty()
                            ? book.models().all().isEmpty()
                                    ? "ready, with no model yet: shoal run MODEL fetches one, shoal search lists some"
                                    : "ready: a model is loaded when it is asked for, shoal list shows them"
                            : owner.arriving().isEmpty() ? "still starting" : "the model arrives");
        }
        out.show("asking the router");
        String router = owner.router();
        out.show("");
        hasStarted = true;
        Reply.Pages pages = owner.pages();
        String page = pages.page();
        out.println("page and API  " + page + StatusText.forPeople(pages));
        if (!book.people().hasHadPeople()) {
            out.println("phones        shoal people add NAME makes a link to scan");
        }
        out.println("OpenAI's clients take " + page + "/v1; Anthropic's and Ollama's take the page's address.");
        owner.relayTroubles().forEach(trouble -> out.println(ErrorLine.printable(trouble)));
        tellReach(router);
        if (invites) {
            InvitationText.printFirst(
                    environment,
                    owner.invite(
                                    false,
                                    () -> new Administrator(book)
                                            .invite(Right.COMPUTE, InviteCommand.VALID, InviteCommand.USES, true))
                            .text(),
                    book.roster().charter(),
                    LocalProof.ownPage(String.valueOf(owner.page())));
        }
        owner.hasToldItsStart();
        while (true) {
            tellMembers();
            boolean whole = tellArrivals();
            boolean ready = tellModels(owner.arriving().isEmpty() || System.nanoTime() - until > 0);
            news.tryAcquire(ready && whole ? Long.MAX_VALUE : POLL.toMillis(), TimeUnit.MILLISECONDS);
            news.drainPermits();
        }
    }

    /** Prints how much of the arriving models is here, and returns whether all of them are whole. */
    private boolean tellArrivals() {
        boolean due = System.nanoTime() - nextArrivalNanos > 0;
        if (due) {
            nextArrivalNanos = System.nanoTime() + ARRIVAL_INTERVAL.toNanos();
        }
        for (DownloadingModel file : owner.arriving()) {
            long here = owner.verifiedBytes(file);
            String name = ErrorLine.printable(file.name());
            if (here == file.size() && arrived.add(file.name())) {
                out.println(name + " is whole here");
            } else if (here < file.size() && due) {
                out.println(name + " arrives: " + MemberConsole.amounts(here, file.size()));
            }
        }
        return arrived.size() == owner.arriving().size();
    }

    private void tellReach(String answer) {
        String router = ErrorLine.printable(answer);
        Charter charter = book.roster().charter();
        if (charter.relays().isEmpty()
                && charter.addresses().stream()
                        .allMatch(address -> address.host().startsWith("127."))) {
            out.println(
                    owner.listensEverywhere()
                            ? "This machine is in no network. Once it is, shoal invite lets others join."
                            : "Only this machine can join, since the swarm listens on " + owner.here() + ".");
        } else if (charter.addresses().stream().anyMatch(AddressScopes::isPublic)) {
            if (!router.isEmpty()) {
                out.println("Other homes can join: " + router + ".");
            }
        } else if (charter.relays().isEmpty()) {
            out.println(
                    router.isEmpty()
                            ? "Only this network can join. For another home: shoal invite --other-home"
                            : "Only this network can join (" + router
                                    + "). For other homes, see --relay in shoal up --help.");
        }
    }

    /** Prints what has changed, and returns whether all models are ready. */
    private boolean tellModels(boolean troubles) {
        int ready = 0;
        boolean waitsForNodes = false;
        Set<String> kept = kept();
        for (ModelStatus model : owner.models()) {
            String name = Objects.toString(model.model(), "");
            if (!name.isEmpty() && !kept.contains(name)) {
                continue;
            }
            String stages = stages(model);
            boolean isReady = model.ready() && !stages.isEmpty();
            String state = isReady
                    ? "ready on " + stages
                    : "not ready: " + StatusText.whyNotReady(model).replaceFirst("^the swarm is not ready: ", "");
            waitsForNodes |= model.waitsForNodes();
            waitsForMachines |= waitsForNodes && System.nanoTime() - waitsSinceNanos > OWN_NODE_DELAY.toNanos();
            if (isReady) {
                ready++;
            } else if (!hasStarted) {
                out.show("loading " + name);
            }
            if ((isReady || troubles || waitsForMachines) && !state.equals(said.put(name, state))) {
                String line = (roster.charter().models().size() > 1 ? name + " is " : "") + state;
                out.println(ErrorLine.printable(line));
            }
        }
        waitsSinceNanos = waitsForNodes ? waitsSinceNanos : System.nanoTime();
        return ready >= kept.size();
    }

    /** The models that {@code up} has named, as far as they are meant to be in memory now. The others come and go in silence. */
    private Set<String> kept() {
        Set<String> loaded = owner.loads().stream().map(ModelState::file).collect(Collectors.toSet());
        return book.models().all().stream()
                .filter(SwarmModel::kept)
                .map(SwarmModel::servedFile)
                .filter(loaded::contains)
                .collect(Collectors.toSet());
    }

    private String stages(ModelStatus model) {
        List<ModelStatus.Node> serving = model.nodes().stream()
                .filter(node -> !node.stages().isEmpty())
                .sorted(Comparator.comparingInt(StatusText::firstLayer))
                .toList();
        return serving.size() == 1
                        && serving.getFirst().id().equals(book.machine().toHex())
                ? "this machine alone"
                : serving.stream()
                        .map(node -> StatusText.name(node) + " (layers " + StatusText.layers(node.stages()) + ")")
                        .collect(Collectors.joining(", "));
    }

    private void tellMembers() {
        Roster before = roster;
        roster = book.roster();
        before.members().stream()
                .filter(member -> roster.member(member.id()).isEmpty())
                .forEach(member -> out.println(member.name() + " is no longer a member"));
        for (Member member : roster.members()) {
            Optional<Right> earlier = before.member(member.id()).map(Member::right);
            if (!earlier.equals(Optional.of(member.right()))) {
                out.println(member.name()
                        + (earlier.isEmpty() ? " joined: it " : " now ")
                        + StatusText.duty(book.roster(), member.id(), member.right()));
            }
        }
    }
}
