package shoal.verticles.coordinator;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.List;
import java.util.function.BooleanSupplier;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.TokenLogprob;

/**
 * One token through every stage of a pipeline, before a request depends on it. An embedding model reads it as a text of one token, and
 * what its last stage samples from the vector is ignored.
 */
final class Canary {
    /** Stands for the user of what a swarm generates for itself. */
    static final String USER = "canary";

    private Canary() {}

    /** Fails with the reason, or when the time is up. */
    static Future<Void> fly(Vertx vertx, Generations generations, Model model, Pipeline through, Duration patience) {
        int token = Math.max(0, model.tokenizer().beginOfText());
        return fly(vertx, generations, model, through, patience, List.of(token), 1, () -> false);
    }

    /** The same with up to so many tokens behind a prompt. @param enough is asked after each token */
    static Future<Void> fly(
            Vertx vertx,
            Generations generations,
            Model model,
            Pipeline through,
            Duration patience,
            List<Integer> prompt,
            int tokens,
            BooleanSupplier enough) {
        Promise<Void> passed = Promise.promise();
        long id = generations.run(model, through, prompt, tokens, Sampling.GREEDY, 0, USER, new Generations.Listener() {
            @Override
            public boolean token(int sampled, float logProbability, List<TokenLogprob> top) {
                return enough.getAsBoolean();
            }

            @Override
            public void finished(Frame.StopReason reason) {
                passed.tryComplete();
            }

            @Override
            public void failed(ErrorCode code, String message) {
                passed.tryFail(new CommandException("the canary token did not pass: " + message));
            }
        });
        long timer = vertx.setTimer(patience.toMillis(), _ -> {
            if (passed.tryFail(new CommandException(
                    "the canary token did not pass within " + patience.toSeconds() + " s through " + through))) {
                generations.cancel(id);
            }
        });
        return passed.future().onComplete(_ -> vertx.cancelTimer(timer));
    }
}
