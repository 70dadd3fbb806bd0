package shoal.verticles.coordinator;

import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.command.Result;
import shoal.codec.internal.wire.ProtocolExtension;
import shoal.codec.serving.Coordinator;
import shoal.verticles.coordinator.model.KvCacheTypeSelector;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/** Keeps a coordinator's {@link KvCacheTypeSelector} up to date, but never changes it under a running answer. One event loop. */
final class KvCacheTypeUpdater {
    private static final Logger LOG = LoggerFactory.getLogger(KvCacheTypeUpdater.class);

    final KvCacheTypeSelector choice;

    private final CoordinatorDriver driver;
    private final Runnable rejoin;
    private boolean hasStages;
    private String toldObstacle = "";

    /** @param rejoin has the stages set up anew */
    KvCacheTypeUpdater(KvCacheTypeSelector choice, CoordinatorDriver driver, Runnable rejoin) {
        this.choice = choice;
        this.driver = driver;
        this.rejoin = rejoin;
    }

    /** The nodes tell their abilities, and other coordinators are known by their hellos. */
    void watchCoordinators(PeerNetwork peers, String cluster) {
        peers.onPeer(peer -> met(peer, cluster));
        peers.connected().onSuccess(all -> all.forEach(peer -> met(peer, cluster)));
    }

    private void met(PeerConnection peer, String cluster) {
        choice.metCoordinator(peer.id(), peer.isCoordinatorOf(cluster) && !peer.has(ProtocolExtension.KV));
    }

    void heard(Result.Capabilities node) {
        if (choice.heard(node)) {
            review();
        }
    }

    /** Nodes are about to get their tasks. */
    void stagesJoin() {
        hasStages = true;
    }

    void review() {
        if (!(driver.model() instanceof ServedModel model && driver.state() instanceof Coordinator state)) {
            return;
        }
        hasStages &= driver.engine() != null;
        if (hasStages && (driver.ready() == null || state.requestCount() > 0)) {
            return;
        }
        if (choice.review(model) && hasStages) {
            rejoin.run();
        }
        String obstacle =
                choice.isInt8() ? "" : choice.obstacle(model.manifest().modelRoot());
        if (hasStages && !obstacle.equals(toldObstacle)) {
            toldObstacle = obstacle;
            if (!obstacle.isEmpty() && choice.prefersInt8(model)) {
                LOG.info("{} has an f16 KV cache and not int8, since {}", model.name(), obstacle);
            }
        }
    }
}
