package shoal.verticles.prefix;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.wire.ProviderRecord;
import shoal.codec.wire.Right;
import shoal.codec.wire.SignedRecord;
import shoal.codec.wire.StreamKind;
import shoal.core.dht.DhtKeys;
import shoal.core.prefix.PrefillMessage;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.CoordinatorDiscovery;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/** Finds the node of this cluster that prefills a model's prompts fastest. One event loop. */
public final class PrefillNodeSearch {
    private static final int MOST_NODES = 32;
    private static final long TIMEOUT_MILLIS = 15_000;

    /** How long others may still answer after the first offer. */
    private static final long LATE_MILLIS = 200;

    private final PeerNetwork peers;
    private final Promise<PeerConnection> found = Promise.promise();
    private @Nullable PeerConnection best;
    private long bestNanos = Long.MAX_VALUE;

    private PrefillNodeSearch(PeerNetwork peers) {
        this.peers = peers;
    }

    /** Opens a stream to that node, on which nothing was said yet. It fails with words for the user if no node offers. */
    public static Future<FrameStream> open(PeerNetwork peers, CommandBus bus, Profile profile, Hash256 model) {
        var key = new DhtMessage.FindProviders(DhtKeys.cluster(profile.cluster().name()));
        return bus.ask(BusAddresses.FIND_PROVIDERS, key)
                .map(providers -> providers.records().stream()
                        .map(SignedRecord::record)
                        .filter(CoordinatorDiscovery::mayCompute)
                        .map(ProviderRecord::provider)
                        .filter(node -> profile.coordinator().trusts(node.id()))
                        .limit(MOST_NODES)
                        .toList())
                .compose(nodes -> new PrefillNodeSearch(peers).among(nodes, model))
                .compose(node -> node.open(StreamKind.PREFILL));
    }

    private Future<PeerConnection> among(List<Contact> nodes, Hash256 model) {
        long timer = peers.vertx().setTimer(TIMEOUT_MILLIS, _ -> decide());
        Future.join(nodes.stream()
                        .map(node -> peers.connect(node).compose(peer -> ask(peer, model)))
                        .toList())
                .onComplete(_ -> decide());
        return found.future().onComplete(_ -> peers.vertx().cancelTimer(timer));
    }

    private Future<?> ask(PeerConnection node, Hash256 model) {
        if (!node.right().includes(Right.COMPUTE)) {
            return Future.succeededFuture();
        }
        return node.ask(
                        StreamKind.PREFILL,
                        new PrefillMessage.Ask(model, true).toFrame(),
                        Duration.ofMillis(TIMEOUT_MILLIS))
                .map(PrefillMessage::of)
                .onSuccess(answer -> {
                    if (answer instanceof PrefillMessage.Offer offer && offer.nanosPerToken() < bestNanos) {
                        best = node;
                        bestNanos = offer.nanosPerToken();
                        peers.vertx().setTimer(LATE_MILLIS, _ -> decide());
                    }
                });
    }

    private void decide() {
        if (best == null) {
            found.tryFail(
                    "no node there is free to read prompts of this model. One needs prefill.serve, and all layers of the same file");
        } else {
            found.tryComplete(best);
        }
    }
}
