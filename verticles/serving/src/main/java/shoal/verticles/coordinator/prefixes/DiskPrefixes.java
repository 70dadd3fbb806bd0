package shoal.verticles.coordinator.prefixes;

import io.vertx.core.Future;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.SumOrder;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.prefix.PageHashes;
import shoal.codec.prefix.PrefixMessage;
import shoal.codec.serving.EngineEffect;
import shoal.codec.serving.EngineInput;
import shoal.codec.wire.Provenance;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.peer.Peers;

/** Has the nodes restore and keep the prefixes that the engine names. One event loop. */
public final class DiskPrefixes {
    private static final Logger LOG = LoggerFactory.getLogger(DiskPrefixes.class);

    private final Peers peers;
    private final Profile profile;
    private final CoordinatorDriver driver;
    private final Predicate<NodeId> barred;
    private @Nullable PipelinePrefixes last;

    public DiskPrefixes(Peers peers, Profile profile, CoordinatorDriver driver, Predicate<NodeId> barred) {
        this.peers = peers;
        this.profile = profile;
        this.driver = driver;
        this.barred = barred;
    }

    /** It never fails. A person gets what their own requests have left, or else a prefix that was made for all. */
    public Future<EngineInput.Restored> restore(EngineEffect.RestorePrefix wish) {
        EngineEffect.Prefix prefix = wish.prefix();
        PipelinePrefixes stages = stagesOf(prefix);
        return subject(prefix, prefix.scope())
                .compose(own -> stages.restore(inEachOrder(own), false, wish))
                .compose(found -> found.positions() > 0 || prefix.scope().isEmpty()
                        ? Future.succeededFuture(found)
                        : subject(prefix, "").compose(common -> stages.restore(List.of(common), true, wish)))
                .onFailure(failure -> LOG.info("a kept prefix is not used: {}", failure.getMessage()))
                .otherwise(new EngineInput.Restored(prefix.engine(), prefix.session(), -1));
    }

    /** A conversation that was inexact already goes on with any kernels, and inexact kernels go on with what CPUs have read. */
    private static List<PrefixMessage.Subject> inEachOrder(PrefixMessage.Subject own) {
        return Stream.of(Provenance.of(own.order()).exact() ? own.order() : SumOrder.NAME, Provenance.ANY_INEXACT)
                .map(order -> new PrefixMessage.Subject(own.model(), order, own.pages()))
                .toList();
    }

    public Future<EngineInput> copy(EngineEffect.CopyPages wish) {
        if (last != null) {
            last.pagesTravel();
        }
        return new PageOrders(peers, wish).carryOut();
    }

    public void keep(EngineEffect.KeepPrefix wish) {
        EngineEffect.Prefix prefix = wish.prefix();
        PipelinePrefixes stages = stagesOf(prefix);
        subject(prefix, prefix.scope()).onSuccess(subject -> stages.keep(subject, prefix.session(), wish.mirrors()));
    }

    public void purge() {
        PipelinePrefixes.purge(peers, driver.knownModel().manifest().modelRoot());
    }

    private PipelinePrefixes stagesOf(EngineEffect.Prefix prefix) {
        if (last == null
                || !last.scope.equals(prefix.scope())
                || !last.epoch().equals(prefix.pipeline().epoch())) {
            last = new PipelinePrefixes(peers, profile, prefix.engine(), prefix.pipeline(), barred);
            last.scope = prefix.scope();
        }
        return last;
    }

    private Future<PrefixMessage.Subject> subject(EngineEffect.Prefix prefix, String scope) {
        Hash256 model = driver.knownModel().manifest().modelRoot();
        return peers.vertx()
                .executeBlocking(
                        () -> {
                            int[] tokens = prefix.prompt().stream()
                                    .mapToInt(Integer::intValue)
                                    .toArray();
                            return new PrefixMessage.Subject(
                                    model, prefix.order(), PageHashes.of(tokens, tokens.length - 1, scope));
                        },
                        false);
    }
}
