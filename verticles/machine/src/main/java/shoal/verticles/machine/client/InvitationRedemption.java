package shoal.verticles.machine.client;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.StreamKind;
import shoal.core.member.InvitationCode;
import shoal.core.member.Member;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.peer.AddressScopes;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.QuicEndpoint;

/** Turns an invitation code into a membership of this machine's key. */
public final class InvitationRedemption {
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(20);

    private InvitationRedemption() {}

    /**
     * Blocks until the owner has answered, and keeps the membership and the swarm's records in the store.
     *
     * @param standsBy whether this machine offers to take over from the owner's
     * @throws IOException with cause and remedy if the owner cannot be reached, or refuses
     */
    public static LocalSwarmRecords redeem(
            Environment environment, InvitationCode code, boolean standsBy, MachineSettings settings)
            throws IOException {
        Identity key = LocalSwarmRecords.machineKey(settings.store());
        List<Endpoint> own = settings.addresses(settings.membersPort(key.nodeId()));
        long room = standsBy ? Math.max(1, settings.store().toFile().getUsableSpace()) : 0;
        var wish = new MembershipFrame.Redeem(
                code.ticket(),
                Member.nameOf(settings.machineName()),
                room,
                own.stream().anyMatch(AddressScopes::isPublic),
                own);

        Vertx vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1));
        QuicEndpoint endpoint = BlockingWait.await(QuicEndpoint.open(
                vertx,
                key,
                QuicEndpoint.Settings.ofClient(environment.localSecret(), null, settings.software(), null),
                environment.sockets()));
        PeerConnection owner;
        LocalSwarmRecords book;
        try {
            awaitRelays(endpoint, code.relays());
            owner = connect(endpoint, code, settings);
            book = new SwarmStore(settings.store()).admitted(owner.id(), (MembershipFrame.Admitted)
                    BlockingWait.await(owner.ask(StreamKind.MEMBERS, wish, ASK_TIMEOUT)));
        } catch (PeerRefusedException refused) {
            throw new IOException(AdminClient.withoutSender(refused), refused);
        } finally {
            BlockingWait.close(endpoint, vertx);
        }
        OfflineSync.of(
                environment, book, Map.of(owner.id(), owner.way().isDirect() ? List.of(owner.remote()) : List.of()));
        return book;
    }

    /** One relay is enough, and the owner may be reached without any. */
    static void awaitRelays(PeerNetwork peers, List<Endpoint> relays) {
        if (!relays.isEmpty()) {
            peers.useRelays(relays);
            BlockingWait.await(
                    Future.any(relays.stream().map(peers::awaitRelay).toList()).otherwiseEmpty());
        }
    }

    private static PeerConnection connect(PeerNetwork peers, InvitationCode code, MachineSettings settings)
            throws IOException {
        try {
            PeerConnection owner = BlockingWait.await(peers.connectAsGuest(Frame.copy(code.owner()), code.addresses())
                    .recover(failure -> peers.vertx()
                            .executeBlocking(() -> HomeNetwork.find(settings, code.owner()))
                            .compose(nearby -> nearby.isEmpty()
                                    ? Future.failedFuture(failure)
                                    : peers.connectAsGuest(Frame.copy(code.owner()), nearby))));
            if (!code.isOf(owner.id())) {
                throw new IllegalStateException("the transport has connected to another key than the owner's");
            }
            return owner;
        } catch (PeerRefusedException unreachable) {
            String places = Stream.concat(
                            code.addresses().stream().map(Endpoint::toString),
                            code.relays().stream().map(relay -> "the relay " + relay))
                    .collect(Collectors.joining(" or "));
            throw new IOException(
                    "the swarm's owner does not answer at " + places + ". Check that shoal up still runs there"
                            + (code.relays().isEmpty()
                                    ? "; if it is in another network, it needs an open UDP port or --relay HOST, and a new invitation."
                                    : ", and this network with: shoal doctor --bootstrap "
                                            + code.relays().getFirst()),
                    unreachable);
        }
    }
}
