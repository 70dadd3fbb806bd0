package shoal.verticles.coordinator;

import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.command.Result;
import shoal.core.serving.Coordinator;
import shoal.core.serving.EngineInput;
import shoal.verticles.coordinator.model.KvCacheTypeSelector;
import shoal.verticles.coordinator.model.NodeArithmetics;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.state.CoordinatorDriver;

/**
 * Keeps a coordinator's {@link KvCacheTypeSelector} and {@link NodeArithmetics} up to date. It never changes the choice under a running
 * answer, but has the coordinator make an idle moment. One event loop.
 */
final class KvCacheTypeUpdater {
    private static final Logger LOG = LoggerFactory.getLogger(KvCacheTypeUpdater.class);

    final KvCacheTypeSelector choice;
    final NodeArithmetics arithmetics;

    private final CoordinatorDriver driver;
    private final Runnable rejoin;
    private boolean hasStages;
    private boolean isWaiting;
    private String toldObstacle = "";

    /** @param rejoin has the stages set up anew */
    KvCacheTypeUpdater(KvCacheTypeSelector choice, CoordinatorDriver driver, Runnable rejoin) {
        arithmetics = new NodeArithmetics(choice);
        this.choice = choice;
        this.driver = driver;
        this.rejoin = rejoin;
    }

    void heard(Result.Capabilities node) {
        arithmetics.heard(node);
        if (choice.heard(node)) {
            review();
        }
    }

    /** Whether a change of the choice waits, so that {@link #review} should be called often. */
    boolean isWaiting() {
        return isWaiting;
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
        boolean wasWaiting = isWaiting;
        isWaiting = hasStages && choice.isOutdated(model);
        state.awaitIdle(isWaiting);
        if (isWaiting != wasWaiting) {
            driver.feed(new EngineInput.Tick());
        }
        if (hasStages && !state.isIdle()) {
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
