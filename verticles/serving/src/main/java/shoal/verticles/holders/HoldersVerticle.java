package shoal.verticles.holders;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.driver.BackoffTimer;
import shoal.verticles.experts.HeldStage;
import shoal.verticles.experts.HolderNetwork;
import shoal.verticles.experts.HolderSource;
import shoal.verticles.experts.NodeExperts;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.ModelFileStore;

/** Serves this process's experts. On a node it also keeps the node's share, and finds the holders that its paged stages can use. */
public final class HoldersVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(HoldersVerticle.class);
    private static final long TICK_MILLIS = 100;
    private static final long REST_MILLIS = 60_000;
    private static final int TICKS_TO_TEND = 3;
    private static final int TICKS_TO_SEARCH = 50;

    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final ModelFileStore store;
    private final @Nullable NodeExperts node;

    /** Guarded by itself; used on workers. */
    private final Map<Hash256, ShareKeeper> keepers = new HashMap<>();

    private Set<HeldStage> searched = Set.of();
    private HolderNetwork network;
    private ExpertServer server;
    private boolean tending;
    private volatile boolean stopped;
    private BackoffTimer pulse;
    private long ticks;

    /** @param node null in a process that computes nothing, which serves from its disk alone */
    @SuppressWarnings("NullAway.Init") // The network and the server need the context.
    public HoldersVerticle(
            PeerNetwork endpoint, CommandBus bus, Profile profile, ModelFileStore store, @Nullable NodeExperts node) {
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
        this.store = store;
        this.node = node != null && node.pages() ? node : null;
    }

    @Override
    public Future<?> start() {
        network = new HolderNetwork(context, store, bus, profile.cluster().name());
        server = new ExpertServer(vertx, network, profile, node);
        pulse = new BackoffTimer(vertx, TICK_MILLIS, REST_MILLIS, this::tick);
        endpoint.onStream(StreamKind.EXPERTS, stream -> {
            pulse.wake();
            server.accept(stream);
        });
        NodeExperts experts = node;
        if (experts != null) {
            experts.connect(network, pulse::wake);
            endpoint.onPeer(this::follow);
            bus.listen(BusAddresses.UNLOADED, root -> {
                experts.forget(root);
                vertx.executeBlocking(() -> dismiss(root), false);
            });
            bus.listen(
                    BusAddresses.MEMBER_LOST,
                    gone -> sources().forEach(source -> source.client().lose(gone.node())));
            bus.answerLocally(BusAddresses.SHARE_EXPERTS, order -> {
                experts.obey(order);
                return Future.succeededFuture(new Result.ExpertsShared());
            });
        }
        return Future.succeededFuture();
    }

    private boolean dismiss(Hash256 root) throws IOException {
        synchronized (keepers) {
            if (keepers.remove(root) instanceof ShareKeeper keeper) {
                keeper.close();
            }
            return true;
        }
    }

    private List<HeldStage> paged() {
        return node == null
                ? List.of()
                : node.stages().stream().filter(stage -> stage.source() != null).toList();
    }

    private List<HolderSource> sources() {
        return paged().stream().map(HeldStage::source).filter(Objects::nonNull).toList();
    }

    /** Returns whether experts are paged, kept or followed here. */
    private boolean tick() {
        ticks++;
        List<HeldStage> paged = paged();
        sources().stream()
                .map(HolderSource::news)
                .filter(Objects::nonNull)
                .forEach(news -> bus.tell(BusAddresses.EXPERTS_PAGED, news));
        if (ticks % TICKS_TO_SEARCH == 0 || !searched.containsAll(paged)) {
            searched = Set.copyOf(paged);
            paged.stream().map(HeldStage::piecesRoot).distinct().forEach(this::search);
        }
        if (ticks % TICKS_TO_TEND == 0) {
            server.refresh();
            tend();
            if (!paged.isEmpty()) {
                endpoint.connected().onSuccess(peers -> peers.forEach(this::follow));
            }
        }
        return !paged.isEmpty()
                || server.isFollowed()
                || node != null && !node.orders().isEmpty();
    }

    /** Connects to the peers that have pieces of the file; each new connection is followed. */
    private void search(Hash256 root) {
        endpoint.connected().onSuccess(peers -> peers.forEach(this::follow));
        bus.ask(BusAddresses.FIND_PROVIDERS, new DhtMessage.FindProviders(root))
                .onFailure(failure -> LOG.debug("no holders were looked for: {}", failure.getMessage()))
                .onSuccess(found -> found.records().stream()
                        .map(each -> each.record().provider())
                        .filter(provider -> !provider.id().equals(endpoint.nodeId()))
                        .forEach(endpoint::connect));
    }

    private void follow(PeerConnection peer) {
        if ((peer.is(Role.NODE) || peer.is(Role.RENDEZVOUS)) && network.isColleague(peer)) {
            sources().forEach(source -> source.client().follow(peer));
        }
    }

    private void tend() {
        NodeExperts experts = node;
        if (experts == null || tending || experts.orders().isEmpty() && paged().isEmpty()) {
            return;
        }
        tending = true;
        vertx.executeBlocking(() -> tend(experts), false).onComplete(_ -> tending = false);
    }

    private boolean tend(NodeExperts experts) {
        synchronized (keepers) {
            if (!stopped) {
                Stream.concat(
                                experts.orders().stream().map(Command.ShareExperts::piecesRoot),
                                paged().stream().map(HeldStage::piecesRoot))
                        .forEach(root -> keepers.computeIfAbsent(
                                root,
                                _ -> new ShareKeeper(
                                        root,
                                        network,
                                        experts,
                                        profile.torrent().enabled())));
                experts.shareLimit();
                keepers.values().forEach(ShareKeeper::tend);
            }
            return true;
        }
    }

    @Override
    public Future<?> stop() {
        stopped = true;
        pulse.stop();
        server.close();
        return vertx.executeBlocking(
                () -> {
                    synchronized (keepers) {
                        for (ShareKeeper keeper : keepers.values()) {
                            keeper.close();
                        }
                    }
                    return null;
                },
                false);
    }
}
