package shoal.verticles.install;

import io.vertx.core.Future;
import java.io.IOException;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.time.Duration;
import java.util.Base64;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.core.member.Ledger;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.membership.Administrator;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.OtherVersionException;
import shoal.verticles.peer.PeerNetwork;

/** A machine's part in installs and upgrades. It only hands bytes on: nothing here changes the Shoal that runs. One event loop. */
public final class ProgramDistributor {
    /** The first answer waits for some hundred megabytes to be hashed. */
    private static final Duration ANSWER = Duration.ofSeconds(60);

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final LocalSwarmRecords book;
    private final InstallServer server;
    private @Nullable ProgramFiles files;

    public ProgramDistributor(PeerNetwork peers, CommandBus bus, LocalSwarmRecords book) {
        this.peers = peers;
        this.bus = bus;
        this.book = book;
        server = new InstallServer(peers.vertx());
    }

    private synchronized ProgramFiles files() throws IOException {
        if (!book.isAdministrator()) {
            throw new IOException("only an administrator's machine hands Shoal out");
        }
        if (files == null || !files.isCurrent()) {
            files = ProgramFiles.ofThisProcess();
        }
        return files;
    }

    public void answerMembers() {
        bus.answerLocally(BusAddresses.PROGRAM, _ -> peers.vertx().executeBlocking(() -> files().program(), false));
        bus.answerLocally(
                BusAddresses.PROGRAM_PART,
                wish -> peers.vertx()
                        .executeBlocking(
                                () -> new Reply.ProgramPart(
                                        Base64.getEncoder().encodeToString(files().part(wish.path(), wish.offset()))),
                                false));
    }

    /** @param invitation its id */
    public Future<Reply.ProgramOffer> offer(String invitation) {
        BooleanSupplier isOpen = () -> book.isAdministrator()
                && new Administrator(book)
                        .ledger().entries().stream()
                                .anyMatch(entry -> entry.invitation().id().equals(invitation)
                                        && entry.state(book.clock().instant().getEpochSecond()) == Ledger.State.OPEN);
        return peers.vertx()
                .executeBlocking(() -> Map.entry(localAddress(), files()), false)
                .compose(found -> server.offer(found.getKey(), isOpen, found.getValue()));
    }

    /** The router's outer address is advertised too. */
    private String localAddress() throws IOException {
        for (Endpoint each : peers.advertised()) {
            if (each.host().matches("[\\d.]+")
                    && NetworkInterface.getByInetAddress(InetAddress.ofLiteral(each.host())) != null) {
                return each.host();
            }
        }
        throw new IOException(
                "this machine has no IPv4 address in a local network. Connect it, or copy a package to the other machine.");
    }

    public Future<Reply.Programs> ofAdministrators() {
        var offers = new ConcurrentHashMap<String, Reply.Program>();
        return Future.join(book.administrators().stream()
                        .filter(id -> !id.equals(book.machine()))
                        .map(id -> ask(id, new MemberOrder.Program()).andThen((program, failure) -> {
                            if (failure == null) {
                                offers.put(id.toHex(), program);
                            }
                        }))
                        .toList())
                .transform(_ -> Future.succeededFuture(new Reply.Programs(offers)));
    }

    public Future<Reply.ProgramPart> fetch(Order.ProgramPart wish) {
        return ask(new NodeId(Hash256.parse(wish.machine())), new MemberOrder.ProgramPart(wish.path(), wish.offset()));
    }

    private <R> Future<R> ask(NodeId machine, MemberOrder<R> order) {
        return OtherVersionException.ofAnyVersion(peers.connect(machine))
                .timeout(5, TimeUnit.SECONDS)
                .compose(peer -> order.sendTo(peer, ANSWER));
    }
}
