package shoal.core.serving;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Sampling;
import shoal.core.failover.Journal;
import shoal.core.placement.PlacementInput;
import shoal.core.placement.WarmUpBudget;

/**
 * Tries a pipeline before a request depends on it, with an engine of its own: one canary token passes all stages. A swarm's first
 * pipeline then generates for the JIT compilers, until the first request comes. An embedding model prefills the canary as a text of one token.
 */
final class PipelineCanary {
    /** Stands for the user of what a swarm generates for itself. */
    private static final String USER = "canary";

    /** This bounds a model that ends each answer at once. */
    private static final int MOST_WARM_UP_ANSWERS = 16;

    /** A client that has waited for the start asks within this time, and would then wait for the warm-up's prompt. */
    private static final long WARM_UP_DELAY_NANOS = Duration.ofMillis(300).toNanos();

    private final Pipeline pipeline;
    private final Surroundings world;
    private final LongSupplier clock;
    private final Consumer<? super EngineEffect> out;
    private final Consumer<PlacementInput> result;
    private final Engine engine;
    private final NestedStateMachine<EngineInput, EngineEffect> nested;
    private final List<Integer> canary;
    private final Duration patience;
    private final Coordinator.@Nullable WarmUp warmUp;
    private @Nullable WarmUpBudget budget;
    private int answers;
    private long untilNanos;
    private long warmsAtNanos = Long.MAX_VALUE;
    private boolean over;

    /** @param warmUp null for none */
    PipelineCanary(
            Pipeline pipeline,
            Duration patience,
            Coordinator.@Nullable WarmUp warmUp,
            EngineSettings settings,
            Surroundings world,
            IntSupplier term,
            LongSupplier clock,
            Consumer<? super EngineEffect> out,
            Consumer<PlacementInput> result) {
        this.pipeline = pipeline;
        this.patience = patience;
        this.warmUp = warmUp;
        this.world = world;
        this.clock = clock;
        this.out = out;
        this.result = result;
        canary = List.of(settings.scheduling().canaryToken());
        untilNanos = clock.getAsLong() + patience.toNanos();
        engine = new Engine(world.nextId(), settings, world, new Journal(), term, clock.getAsLong());
        nested = new NestedStateMachine<>(engine, clock, this::carryOut);
    }

    void begin() {
        nested.feed(new EngineInput.Move(pipeline, true));
    }

    long number() {
        return engine.number();
    }

    /** Whether the canary has passed this epoch's pipeline, and the warm-up has begun. */
    boolean warmsUp(Epoch epoch) {
        return budget != null && pipeline.epoch().equals(epoch);
    }

    void feed(EngineInput input) {
        if (budget == null
                && input instanceof EngineInput.Heard(NodeId sender, BatchFrame.Computing _)
                && pipeline.runsOn(sender)) {
            untilNanos = clock.getAsLong() + patience.toNanos();
            nested.feed(new EngineInput.Advanced());
        }
        nested.feed(input);
    }

    long deadlineNanos() {
        return over ? Long.MAX_VALUE : Math.min(Math.min(untilNanos, warmsAtNanos), nested.deadlineNanos());
    }

    void tick() {
        nested.tickIfDue(new EngineInput.Tick());
        if (clock.getAsLong() >= warmsAtNanos) {
            warmsAtNanos = Long.MAX_VALUE;
            goOn();
        }
        if (clock.getAsLong() >= untilNanos) {
            fail("the canary token did not pass within " + patience.toSeconds() + " s through " + pipeline);
        }
    }

    private void carryOut(EngineEffect effect) {
        switch (effect) {
            case EngineEffect.Proven _ -> generate(canary, 1);
            case EngineEffect.Trouble(Epoch _, String why) -> fail("the canary token did not pass: " + why);
            case EngineEffect.Tell(long _, RequestEvent.Failed failed) ->
                fail("the canary token did not pass: " + failed.message());
            case EngineEffect.Tell(long _, RequestEvent.Finished _) -> goOn();
            case EngineEffect.Tell(long request, RequestEvent.Token token)
            when budget != null -> {
                budget.count();
                if (budget.isSpent(clock.getAsLong())) {
                    nested.feed(new EngineInput.Enough(request, token.index() + 1));
                }
            }
            case EngineEffect.Tell _, EngineEffect.Experts _ -> {}
            default -> out.accept(effect);
        }
    }

    private void generate(List<Integer> prompt, int tokens) {
        nested.feed(new EngineInput.Submit(Request.generation(
                world.nextId(),
                USER,
                Request.Audience.INTERNAL,
                Set.of(RequestFeature.DRAFTS),
                prompt,
                tokens,
                Sampling.GREEDY)));
    }

    private void goOn() {
        if (over) {
            return;
        }
        long now = clock.getAsLong();
        boolean isCanary = budget == null;
        if (warmUp != null && isCanary) {
            budget = new WarmUpBudget(warmUp.modelBytes(), warmUp.most(), now);
            untilNanos = now + 2 * warmUp.most().toNanos();
        }
        if (warmUp == null || budget == null || budget.isSpent(now) || answers == MOST_WARM_UP_ANSWERS) {
            close();
        } else if (isCanary) {
            warmsAtNanos = now + WARM_UP_DELAY_NANOS;
        } else {
            warmUp(warmUp);
        }
        if (isCanary) {
            result.accept(new PlacementInput.Passed(pipeline.epoch()));
        }
    }

    private void warmUp(Coordinator.WarmUp wanted) {
        if (answers++ == 0) {
            out.accept(new EngineEffect.Note(
                    false,
                    "warming up until the first request, for " + wanted.most().toSeconds()
                            + " s at most (coordinator.warmUpSeconds)"));
        }
        generate(wanted.prompt(), Coordinator.WarmUp.ANSWER_TOKENS);
    }

    /** A warm-up just ends: a pipeline that has passed its canary may have too short a context for it. */
    private void fail(String why) {
        if (!over) {
            close();
            if (budget == null) {
                result.accept(new PlacementInput.NotPassed(pipeline.epoch(), why));
            }
        }
    }

    void close() {
        over = true;
        nested.feed(new EngineInput.Close(ErrorCode.LOST, "it is over"));
    }
}
