package shoal.verticles.coordinator;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.pipeline.WarmUpBudget;
import shoal.codec.wire.Sampling;

/** Generates tokens through a swarm's first pipeline, so that its first answer does not share the cores with JIT compilers. One event loop. */
final class WarmUp {
    private static final Logger LOG = LoggerFactory.getLogger(WarmUp.class);
    private static final String PROMPT = "Chapter 1. Once upon a time";
    private static final int ANSWER_TOKENS = 128;

    /** This bounds a model that ends each answer at once. */
    private static final int MOST_ANSWERS = 16;

    private final Vertx vertx;
    private final Generations generations;
    private final Duration most;
    private boolean due = true;
    private boolean running;

    WarmUp(Vertx vertx, Generations generations, Duration most) {
        this.vertx = vertx;
        this.generations = generations;
        this.most = most;
    }

    /** The nodes are warm already, and a failover must not wait. */
    void skip() {
        due = false;
    }

    boolean isRunning() {
        return running;
    }

    /** Runs at the first call only. It never fails: a pipeline that passed its canary may just have too short a context for it. */
    Future<Void> once(Model model, Pipeline through) {
        long bytes = model.manifest().shards().stream()
                .mapToLong(ModelManifest.Shard::size)
                .sum();
        var budget = new WarmUpBudget(bytes, due && model.embedder() == null ? most : Duration.ZERO, System.nanoTime());
        due = false;
        Future<Void> answers = Future.succeededFuture();
        if (!budget.isSpent(System.nanoTime())) {
            running = true;
            LOG.info("warming up for {} s at most (coordinator.warmUpSeconds)", most.toSeconds());
            for (int i = 0; i < MOST_ANSWERS; i++) {
                answers = answers.compose(_ -> answer(model, through, budget));
            }
        }
        return answers.onFailure(failure -> LOG.debug("the warm-up ends early: {}", failure.getMessage()))
                .otherwiseEmpty()
                .andThen(_ -> running = false);
    }

    private Future<Void> answer(Model model, Pipeline through, WarmUpBudget budget) {
        if (budget.isSpent(System.nanoTime())) {
            return Future.succeededFuture();
        }
        List<Integer> prompt = model.tokens(
                PROMPT, ANSWER_TOKENS, Sampling.GREEDY, model.config().contextLength());
        return Canary.fly(vertx, generations, model, through, most, prompt, ANSWER_TOKENS, () -> {
            budget.count();
            return budget.isSpent(System.nanoTime());
        });
    }
}
