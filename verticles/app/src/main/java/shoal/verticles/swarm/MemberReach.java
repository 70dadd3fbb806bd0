package shoal.verticles.swarm;

import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Backoff;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.member.InvitationCode;
import shoal.verticles.client.Blocking;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.Peers;
import shoal.verticles.quic.QuicEndpoint;

/** Keeps a member in touch when addresses change: it tells its own, and looks in the local network for an owner that does not answer. */
final class MemberReach implements AddressWatch.Listener {
    private static final Logger LOG = LoggerFactory.getLogger(MemberReach.class);
    private static final Backoff SEARCHES = Backoff.of(Duration.ofSeconds(5), Duration.ofMinutes(2));

    private final MachineSettings settings;
    private final SwarmBook book;
    private final MachineRoles roles;
    private int searches;
    private long nextSearchNanos = System.nanoTime() + SEARCHES.nanos(0);

    MemberReach(MachineSettings settings, SwarmBook book, MachineRoles roles) {
        this.settings = settings;
        this.book = book;
        this.roles = roles;
    }

    @Override
    public void look(InetAddress own, boolean isNew) throws IOException {
        List<QuicEndpoint> endpoints = roles.endpoints();
        if (isNew) {
            for (QuicEndpoint role : endpoints) {
                role.advertise(settings.addresses(role.bound().port()));
            }
        }
        if (isNew || endpoints.stream().anyMatch(this::hasOwner)) {
            searches = 0;
            nextSearchNanos = System.nanoTime();
        } else if (System.nanoTime() - nextSearchNanos >= 0) {
            // Any host can announce anything, but only the owner's key passes the handshake.
            List<Endpoint> found = HomeNetwork.find(settings, InvitationCode.prefixOf(book.owner()));
            LOG.debug("the owner's machine does not answer, and mDNS has it at {}", found);
            if (!found.isEmpty()) {
                endpoints.forEach(role -> role.connect(new Contact(book.owner(), found)));
            }
            nextSearchNanos = System.nanoTime() + SEARCHES.nanos(searches++);
        }
    }

    private boolean hasOwner(Peers role) {
        return Blocking.await(role.connected()).stream()
                .anyMatch(peer -> peer.id().equals(book.owner()));
    }
}
