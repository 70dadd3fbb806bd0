package shoal.verticles.torrent.mainline;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;
import shoal.core.mainline.MainlineNode;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.torrent.spi.Announcement;
import shoal.verticles.torrent.spi.Discovery;
import shoal.verticles.torrent.spi.Swarm;
import shoal.verticles.torrent.udp.UdpSocket;

/** Drives a {@link MainlineNode} on a socket. It joins the DHT as soon as it is made. */
public final class MainlineDiscovery implements Discovery {
    private static final Logger LOG = LoggerFactory.getLogger(MainlineDiscovery.class);

    /** A lost datagram or two at the start are not worth a warning. */
    private static final int SILENT_ROUNDS_TOLD = 3;

    private final UdpSocket socket;
    private final List<Endpoint> routers;
    private final boolean readOnly;
    private final StateMachineDriver<MainlineNode.Input, MainlineNode.Effect> node;
    private final Map<Hash160, List<Tracked>> tracked = new HashMap<>();
    private final Set<PeerAddress> resolved = new LinkedHashSet<>();
    private int resolving;
    private int silentRounds;

    /**
     * @param socket remains the caller's to close
     * @param routers may be empty for the first node of a DHT
     * @param readOnly whether it answers no query and announces nothing, as a process should that other machines cannot
     *     reach
     */
    public MainlineDiscovery(Vertx vertx, UdpSocket socket, List<Endpoint> routers, boolean readOnly) {
        this.socket = socket;
        this.readOnly = readOnly;
        this.routers = routers;
        var machine = new MainlineNode(socket.speaks(false), socket.speaks(true), readOnly, new SecureRandom());
        node = new StateMachineDriver<>(vertx, machine, new MainlineNode.Tick(), this::carryOut);
        socket.add((from, datagram) -> {
            if (datagram.get(datagram.position()) == 'd') {
                node.feed(new MainlineNode.Received(from, datagram));
            }
        });
        resolveRouters();
    }

    /** Each name counts as soon as it is known, so a slow one holds nothing up. */
    private void resolveRouters() {
        if (routers.isEmpty()) {
            node.feed(new MainlineNode.Routers(List.of()));
        }
        if (resolving > 0) {
            return;
        }
        resolved.clear();
        resolving = routers.size();
        for (Endpoint router : routers) {
            socket.resolve(router).onComplete(result -> {
                resolving--;
                if (result.succeeded()) {
                    resolved.addAll(result.result());
                } else {
                    LOG.debug(
                            "the DHT router {} cannot be used: {}",
                            router,
                            result.cause().getMessage());
                }
                if (result.succeeded() || resolving == 0) {
                    node.feed(new MainlineNode.Routers(List.copyOf(resolved)));
                }
            });
        }
    }

    @Override
    public List<Announcement> announce(Swarm swarm) {
        if (!swarm.isPublic()) {
            return List.of();
        }
        var announcement = new Tracked(swarm);
        tracked.computeIfAbsent(swarm.infoHash(), _ -> new ArrayList<>()).add(announcement);
        node.feed(new MainlineNode.Track(swarm.infoHash(), readOnly ? 0 : swarm.port()));
        return List.of(announcement);
    }

    @Override
    public Future<Void> close() {
        node.stop();
        return Future.succeededFuture();
    }

    private void carryOut(MainlineNode.Effect effect) {
        switch (effect) {
            case MainlineNode.Send(PeerAddress to, ByteBuffer datagram, Hash160 reveals) -> {
                if (mayReveal(reveals)) {
                    socket.send(to, datagram);
                }
            }
            case MainlineNode.Found(Hash160 infoHash, List<PeerAddress> peers) -> {
                if (mayReveal(infoHash)) {
                    of(infoHash)
                            .forEach(each -> each.swarm.found(
                                    peers.stream().map(PeerAddress::toEndpoint).toList()));
                }
            }
            case MainlineNode.Searched(Hash160 infoHash, int answers, int _) ->
                of(infoHash)
                        .forEach(each -> each.state = answers == 0
                                ? "no node answers"
                                : answers + (answers == 1 ? " node" : " nodes") + " answered");
            case MainlineNode.Refreshed(int answers) -> refreshed(answers);
        }
    }

    /** Asked before each datagram, since metadata that calls the torrent private may come at any time. */
    private boolean mayReveal(@Nullable Hash160 infoHash) {
        if (infoHash == null) {
            return true;
        }
        List<Tracked> all = of(infoHash);
        if (!all.isEmpty() && all.stream().allMatch(each -> each.swarm.isPublic())) {
            return true;
        }

        node.feed(new MainlineNode.Forget(infoHash));
        return false;
    }

    private List<Tracked> of(Hash160 infoHash) {
        return List.copyOf(tracked.getOrDefault(infoHash, List.of()));
    }

    private void refreshed(int answers) {
        if (answers > 0) {
            if (silentRounds >= SILENT_ROUNDS_TOLD) {
                LOG.info("the Mainline DHT answers again");
            }
            silentRounds = 0;
        } else if (!routers.isEmpty()) {
            if (++silentRounds == SILENT_ROUNDS_TOLD) {
                LOG.warn(
                        "no node of the Mainline DHT answers; it is tried again. Check that UDP passes from the address that this process"
                                + " listens on, or name other torrent.dhtRouters than {}.",
                        routers);
            }
            resolveRouters();
        }
    }

    private final class Tracked implements Announcement {
        private final Swarm swarm;
        private String state = "has not answered yet";

        Tracked(Swarm swarm) {
            this.swarm = swarm;
        }

        /** The DHT keeps the same address for a leecher and a seeder. */
        @Override
        public void completed() {}

        @Override
        public void findMore() {
            node.feed(new MainlineNode.FindMore(swarm.infoHash()));
        }

        @Override
        public String status() {
            return "the Mainline DHT (" + (swarm.isPublic() ? state : "not asked, since the torrent is private") + ")";
        }

        /** The DHT has no goodbye message; its nodes forget an address within half an hour. */
        @Override
        public Future<Void> stop() {
            if (tracked.computeIfPresent(swarm.infoHash(), (_, all) -> all.remove(this) && all.isEmpty() ? null : all)
                    == null) {
                node.feed(new MainlineNode.Forget(swarm.infoHash()));
            }
            return Future.succeededFuture();
        }
    }
}
