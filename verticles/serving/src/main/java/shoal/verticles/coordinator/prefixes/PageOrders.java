package shoal.verticles.coordinator.prefixes;

import io.vertx.core.Future;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Map;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.prefix.PageMessage;
import shoal.codec.prefix.PrefixMessage;
import shoal.codec.serving.EngineEffect;
import shoal.codec.serving.EngineInput;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.Peers;

/** Has the nodes copy pages from stage to stage. One event loop. */
record PageOrders(Peers peers, EngineEffect.CopyPages wish) {
    private static final Duration PATIENCE = Duration.ofMinutes(2);
    private static final SecureRandom RANDOM = new SecureRandom();

    /** It never fails. */
    Future<EngineInput> carryOut() {
        var rates = new HashMap<NodeId, Double>();
        return Future.all(wish.targets().stream()
                        .map(target -> copyTo(target, rates))
                        .toList())
                .transform(done -> Future.succeededFuture(new EngineInput.PagesCopied(
                        wish,
                        Map.copyOf(rates),
                        done.succeeded()
                                ? ""
                                : "pages were not copied: " + done.cause().getMessage())));
    }

    private Future<?> copyTo(EngineEffect.StageSession target, Map<NodeId, Double> rates) {
        var span = new PageMessage.Span(wish.from(), wish.to(), wish.snapshots());
        var sources = new ArrayList<PageMessage.Source>();
        var offers = new ArrayList<Future<?>>();
        for (EngineEffect.StageSession source : wish.sources()) {
            if (source.sharedWith(target) instanceof LayerRange layers) {
                long ticket = RANDOM.nextLong();
                sources.add(new PageMessage.Source(source.node(), layers, ticket));
                offers.add(ask(
                        source,
                        new PageMessage.Offer(
                                place(source),
                                span,
                                layers,
                                ticket,
                                target.node().id())));
            }
        }
        return Future.all(offers)
                .compose(_ -> ask(target, new PageMessage.Append(place(target), span, sources)))
                .andThen((done, _) -> {
                    for (int i = 0; done != null && i < sources.size(); i++) {
                        if (done.bytesPerSecond().get(i) > 0) {
                            rates.put(
                                    (wish.goesToSections()
                                                    ? target.node()
                                                    : sources.get(i).node())
                                            .id(),
                                    (double) done.bytesPerSecond().get(i));
                        }
                    }
                });
    }

    private static PrefixMessage.Place place(EngineEffect.StageSession stage) {
        return new PrefixMessage.Place(stage.pipeline(), stage.stage(), stage.session());
    }

    private Future<PageMessage.Done> ask(EngineEffect.StageSession stage, PageMessage question) {
        return peers.connect(stage.node())
                .compose(peer -> peer.ask(StreamKind.PREFIX, question.toFrame(), PATIENCE))
                .map(frame -> (PageMessage.Done) PageMessage.of(frame));
    }
}
