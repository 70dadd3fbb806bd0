package shoal.verticles.machine;

import java.io.IOException;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.AddressScope;
import shoal.codec.base.Backoff;
import shoal.codec.base.Endpoint;
import shoal.verticles.environment.Environment;
import shoal.verticles.lan.PortMapping;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.machine.settings.OwnAddresses;
import shoal.verticles.membership.Administrator;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.AddressScopes;

/** Keeps the owner's machine reachable: its present addresses stand in the roster and in mDNS, and the router forwards its port. */
final class OwnerReach implements AddressWatch.Listener {
    private static final Logger LOG = LoggerFactory.getLogger(OwnerReach.class);
    private static final Duration ROUTER_TIMEOUT = Duration.ofSeconds(3);

    /** After a power cut, the machine is usually up before the router's line. */
    private static final Backoff ASKING = Backoff.of(Duration.ofSeconds(10), Duration.ofMinutes(10));

    private final Environment environment;
    private final MachineSettings settings;
    private final LocalSwarmRecords book;
    private final RosterMembership membership;
    private final int port;
    private final PortRequest request;
    private volatile boolean isInviting;
    private final CompletableFuture<String> router = new CompletableFuture<>();
    private volatile @Nullable PortMapping mapping;
    private final MdnsAnnouncement announcement;
    private boolean hasAnnounced;
    private int refusals;
    private long nextAskNanos = System.nanoTime();

    OwnerReach(
            Environment environment,
            MachineSettings settings,
            LocalSwarmRecords book,
            RosterMembership membership,
            PortRequest request) {
        this.environment = environment;
        announcement = new MdnsAnnouncement(environment);
        this.settings = settings;
        this.book = book;
        this.membership = membership;
        port = membership.port();
        this.request = request;
    }

    /** Whether the router is left alone for now, since no other machine could use the port. */
    boolean defersRouter() {
        return request == PortRequest.ONCE_NEEDED
                && !isInviting
                && book.roster().members().size() == 1
                && book.isAdministrator()
                && new Administrator(book).ledger().entries().isEmpty();
    }

    /** The next look asks the router. */
    void expectInvitation() {
        isInviting = true;
    }

    /** Completes with the clause of {@link #router}, however late the first try is. */
    CompletionStage<String> firstAnswer() {
        return router;
    }

    /** Waits for the first try, and returns a clause on what the router did; empty if it was not asked. */
    String router() {
        try {
            boolean looks = request != PortRequest.NEVER
                    && !InetAddress.getByName(new OwnAddresses(settings.profile()).local())
                            .isLoopbackAddress();
            return looks
                    ? router.copy()
                            .completeOnTimeout("", 3 * ROUTER_TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                            .join()
                    : "";
        } catch (IOException noNetwork) {
            return "";
        }
    }

    @Override
    public void look(InetAddress own, boolean isNew) throws IOException {
        if (isNew) {
            publish();
            LOG.info("this machine's address is now {}", own.getHostAddress());
            refusals = 0;
            nextAskNanos = System.nanoTime();
        }
        if (own instanceof Inet4Address && (isNew || !hasAnnounced)) {
            hasAnnounced = true;
            announcement.begin(own, book, port);
        }
        if (defersRouter()) {
            return;
        }
        if (request == PortRequest.NEVER
                || !(own instanceof Inet4Address)
                || AddressScope.of(own.getAddress()) == AddressScope.PUBLIC) {
            router.complete("");
        } else if (mapping == null && System.nanoTime() - nextAskNanos >= 0) {
            router.complete(openPort());
        }
    }

    /** Once it is open, the mapping renews itself, also with another router. */
    private String openPort() throws IOException {
        PortMapping opened;
        try {
            opened = PortMapping.open(port, ROUTER_TIMEOUT);
        } catch (IOException refused) {
            nextAskNanos = System.nanoTime() + ASKING.nanos(refusals++);
            return String.valueOf(refused.getMessage());
        }
        mapping = opened;
        environment.lifetime().atExit("port mapping", opened::close);
        opened.onChange(this::outsideChanged);
        publish();
        return "the router forwards UDP " + opened.outside() + " by " + opened.how();
    }

    private void outsideChanged(Endpoint outside) {
        try {
            if (book.roster().charter().relays().isEmpty()
                    && settings.profile().quic().advertise().isEmpty()) {
                LOG.warn(
                        "this home's address is now {}. Members in other homes need a new invitation; --relay or a dynamic DNS name in --advertise-addr spares them that",
                        outside);
            }
            publish();
        } catch (IOException failure) {
            LOG.warn("the roster still has the old address: {}", failure.getMessage());
        }
    }

    private synchronized void publish() throws IOException {
        PortMapping open = mapping;
        List<Endpoint> all = addresses(settings.addresses(port), open == null ? null : open.outside());
        membership.machine().endpoint().ifPresent(quic -> quic.advertise(all));
        new Administrator(book).amend(charter -> charter.withAddresses(all));
    }

    /**
     * An invitation has the first two. A name that the user advertises outlasts the router's address, so it takes that one's place and port.
     *
     * @param inside the advertised addresses, and last the local one
     */
    static List<Endpoint> addresses(List<Endpoint> inside, @Nullable Endpoint outside) {
        if (outside == null) {
            return inside;
        }
        Stream<Endpoint> named = inside.stream()
                .map(each -> AddressScopes.isPublic(each) ? new Endpoint(each.host(), outside.port()) : each);
        return (inside.stream().anyMatch(AddressScopes::isPublic)
                        ? Stream.concat(named, Stream.of(outside))
                        : Stream.concat(Stream.of(outside), named))
                .distinct()
                .toList();
    }
}
