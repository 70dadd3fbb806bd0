package shoal.verticles.machine;

import java.io.IOException;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.AddressScope;
import shoal.codec.base.Backoff;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.core.member.Charter;
import shoal.core.member.InvitationCode;
import shoal.core.member.Member;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.environment.Environment;
import shoal.verticles.lan.PortMapping;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.machine.settings.OwnAddresses;
import shoal.verticles.membership.Administrator;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.AddressScopes;

/** Keeps the owner's machine reachable: its present addresses stand in the roster and in mDNS, and the router forwards its port while {@link OtherHomes} need it. */
final class OwnerReach implements AddressWatch.Listener {
    private static final Logger LOG = LoggerFactory.getLogger(OwnerReach.class);
    private static final Duration ROUTER_TIMEOUT = Duration.ofSeconds(3);

    /** After a power cut, the machine is usually up before the router's line. */
    private static final Backoff ASKING = Backoff.of(Duration.ofSeconds(10), Duration.ofMinutes(10));

    private final MachineSettings settings;
    private final LocalSwarmRecords book;
    private final RosterMembership membership;
    private final int port;
    private final boolean mayAskRouter;
    private final Path file;
    private final MdnsAnnouncement announcement;
    private OtherHomes homes;
    private volatile @Nullable PortMapping mapping;

    /** A clause on what the router did; empty if it was not asked. */
    private String router = "";

    private boolean hasAnnounced;
    private int refusals;
    private long nextAskNanos = System.nanoTime();

    OwnerReach(
            Environment environment,
            MachineSettings settings,
            LocalSwarmRecords book,
            RosterMembership membership,
            boolean mayAskRouter)
            throws IOException {
        announcement = new MdnsAnnouncement(environment);
        this.settings = settings;
        this.book = book;
        this.membership = membership;
        port = membership.port();
        this.mayAskRouter = mayAskRouter;
        file = Files.createDirectories(book.folder()).resolve("other-homes.json");
        homes = OtherHomes.read(file).orElseGet(() -> OtherHomes.beginningWith(members()));
        if (!Files.exists(file)) {
            save(homes);
        }
        environment
                .lifetime()
                .atExit("port mapping", () -> Optional.ofNullable(mapping).ifPresent(PortMapping::close));
    }

    private Set<String> members() {
        return book.roster().members().stream()
                .map(Member::id)
                .filter(id -> !id.equals(book.machine()))
                .map(NodeId::toHex)
                .collect(Collectors.toSet());
    }

    /** A full disk must not stop the machine. The next change writes all of it. */
    private void save(OtherHomes next) {
        homes = next;
        try {
            next.write(file);
        } catch (IOException full) {
            LOG.warn("{}", full.getMessage());
        }
    }

    /**
     * Opens the port first, since an invitation names it. A swarm that advertises a public address makes all its invitations so.
     *
     * @throws IOException if the invitation is for another home, which has no way here
     */
    synchronized InvitationCode invite(boolean isForOtherHome, RosterMembership.Inviter inviter) throws IOException {
        if (!isForOtherHome && settings.addresses(port).stream().noneMatch(AddressScopes::isPublic)) {
            return inviter.invite();
        }
        if (isBehindRouter()) {
            ask(isForOtherHome);
        }
        Charter charter = book.roster().charter();
        if (charter.relays().isEmpty() && charter.addresses().stream().noneMatch(AddressScopes::isPublic)) {
            throw new IOException("another home cannot reach this machine"
                    + (router.isEmpty() ? "" : ": " + router)
                    + ". Forward UDP " + port
                    + " at the router and start with --advertise-addr, or use --relay; see shoal up --help.");
        }
        InvitationCode code = inviter.invite();
        save(homes.inviting(Hash256.sha256(code.ticket().duplicate()).toHex()));
        return code;
    }

    /** Opens or closes the port as the reasons are now, and returns a clause on what the router did; empty if it is not asked. */
    synchronized String review() throws IOException {
        OtherHomes next = homes.updated(
                new Administrator(book).ledger(), book.clock().instant().getEpochSecond(), members(), connected());
        if (!next.equals(homes)) {
            save(next);
        }
        if (!homes.needPort()) {
            closePort();
        } else if (mapping == null && System.nanoTime() - nextAskNanos >= 0 && isBehindRouter()) {
            ask(false);
        }
        return router;
    }

    /** A relayed member needs no port, and does not show where it lives. One at home may come by way of the router's outer address. */
    private Map<String, Boolean> connected() {
        String outer = mapping instanceof PortMapping open ? open.outside().host() : "";
        return membership.machine().endpoint().stream()
                .flatMap(peers -> BlockingWait.await(peers.connected()).stream())
                .collect(Collectors.toMap(
                        peer -> peer.id().toHex(),
                        peer -> peer.way().isDirect()
                                && AddressScopes.isPublic(peer.remote())
                                && !peer.remote().host().equals(outer),
                        Boolean::logicalOr));
    }

    private boolean isBehindRouter() throws IOException {
        return mayAskRouter
                && InetAddress.getByName(new OwnAddresses(settings.profile()).local()) instanceof Inet4Address own
                && !own.isLoopbackAddress()
                && AddressScope.of(own.getAddress()) != AddressScope.PUBLIC;
    }

    @Override
    public synchronized void look(InetAddress own, boolean isNew) throws IOException {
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
        review();
    }

    /** Once it is open, the mapping renews itself. @param takesAnyRouter whether the owner has just asked for it, in this network */
    private void ask(boolean takesAnyRouter) throws IOException {
        PortMapping opened;
        try {
            if ((takesAnyRouter || homes.router().isEmpty())
                    && !PortMapping.router().equals(homes.router())) {
                closePort();
                save(homes.at(PortMapping.router()));
            }
            if (mapping != null) {
                return;
            }
            opened = PortMapping.open(port, homes.router(), ROUTER_TIMEOUT);
        } catch (IOException refused) {
            nextAskNanos = System.nanoTime() + ASKING.nanos(refusals++);
            router = String.valueOf(refused.getMessage());
            return;
        }
        mapping = opened;
        router = "the router forwards UDP " + opened.outside() + " by " + opened.how();
        LOG.info("{}", router);
        opened.onChange(this::outsideChanged);
        publish();
    }

    private void closePort() throws IOException {
        router = "";
        if (mapping instanceof PortMapping open) {
            mapping = null;
            open.close();
            LOG.info("the router no longer forwards UDP {}", open.outside());
            publish();
        }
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
