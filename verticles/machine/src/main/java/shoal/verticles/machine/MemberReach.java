package shoal.verticles.machine;

import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Backoff;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.core.member.InvitationCode;
import shoal.core.member.Member;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.client.HomeNetwork;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.quic.QuicEndpoint;

/**
 * Keeps a member in touch when addresses change: it tells its own, and looks in the local network for an owner that does not answer.
 * Meanwhile the other administrators and the first successors can be found there, and are looked for too.
 */
final class MemberReach implements AddressWatch.Listener {
    private static final Logger LOG = LoggerFactory.getLogger(MemberReach.class);
    private static final Backoff SEARCHES = Backoff.of(Duration.ofSeconds(5), Duration.ofMinutes(2));

    private static final int SOUGHT_SUCCESSORS = 2;

    private final MachineSettings settings;
    private final LocalSwarmRecords book;
    private final RosterMembership membership;
    private final MdnsAnnouncement announcement;
    private int searches;
    private long nextSearchNanos = System.nanoTime() + SEARCHES.nanos(0);

    MemberReach(
            Environment environment, MachineSettings settings, LocalSwarmRecords book, RosterMembership membership) {
        announcement = new MdnsAnnouncement(environment);
        this.settings = settings;
        this.book = book;
        this.membership = membership;
    }

    @Override
    public void look(InetAddress own, boolean isNew) throws IOException {
        QuicEndpoint quic = membership.machine().endpoint().orElse(null);
        if (quic == null) {
            return;
        }
        if (isNew) {
            quic.advertise(settings.addresses(membership.port()));
        }
        Set<NodeId> connected = BlockingWait.await(quic.connected()).stream()
                .map(PeerConnection::id)
                .collect(Collectors.toSet());
        if (isNew || connected.contains(book.owner())) {
            announcement.end();
            searches = 0;
            nextSearchNanos = System.nanoTime();
        } else if (System.nanoTime() - nextSearchNanos >= 0) {
            List<NodeId> successors = Stream.concat(
                            book.administrators().stream(),
                            book.roster().successors().limit(SOUGHT_SUCCESSORS).map(Member::id))
                    .distinct()
                    .toList();
            if (searches == 0 && successors.contains(book.machine())) {
                announcement.begin(own, book, membership.port());
            }
            successors.stream()
                    .filter(id -> !id.equals(book.machine()) && !connected.contains(id))
                    .forEach(id -> search(quic, id));
            nextSearchNanos = System.nanoTime() + SEARCHES.nanos(searches++);
        }
    }

    /** Any host can announce anything, but only the right key passes the handshake. */
    private void search(PeerNetwork peers, NodeId id) {
        List<Endpoint> found = HomeNetwork.find(settings, InvitationCode.prefixOf(id));
        LOG.debug("{} does not answer, and mDNS has it at {}", id.toShortHex(), found);
        if (!found.isEmpty()) {
            peers.connect(new Contact(id, found));
        }
    }
}
