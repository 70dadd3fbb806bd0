package shoal.core.serving;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;

/**
 * One answer, at the machine that its client talks to. That machine has the request, the seed and the tokens that it has delivered, and
 * sampling is a pure function of these. So any coordinator can go on with the answer, and the client needs to know nothing.
 *
 * <p>It needs no failure detector. While the answer is silent, it asks its coordinator what that one does. If the reply is late or is
 * not {@link CoordinatorState#SERVING}, it asks the others too, and moves to one that does better. A needless move costs only a prefill, since
 * each token is delivered once, by its index.
 *
 * @param <M> a message of the coordinator, which is passed on unread
 */
public final class AnswerOwner<M> implements StateMachine<AnswerOwner.Input<M>, AnswerOwner.Effect<M>> {
    /** After so much silence the coordinator is asked, and again at this interval. */
    private static final long QUIET_NANOS = Duration.ofMillis(400).toNanos();

    /** A coordinator that has not replied in this time may be gone. */
    private static final long REPLY_NANOS = Duration.ofMillis(300).toNanos();

    /** The others are asked at this interval while a successor is wanted. */
    private static final long SEARCH_NANOS = Duration.ofMillis(100).toNanos();

    /** An answer waits so long for a successor that makes no progress, as a coordinator lets it wait for a node. */
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    /** Where no other coordinator is known, only a connection that broke can be made again. */
    private static final Duration LONE_PATIENCE = Duration.ofSeconds(3);

    /** A request that ends each coordinator that it reaches must not circulate for ever. */
    private static final int MAX_ATTEMPTS = 100;

    private static final long NEVER = Long.MAX_VALUE;

    /** What can happen. An attempt is one coordinator's work on the answer. */
    public sealed interface Input<M> {
        /** @param first the coordinator that is believed to take requests; null to look for it */
        record Begin<M>(@Nullable NodeId first) implements Input<M> {}

        /** These coordinators may have the model. */
        record Known<M>(List<NodeId> coordinators) implements Input<M> {}

        /** @param index among the answer's tokens */
        record Token<M>(int attempt, int index, ChosenToken token, Provenance provenance, M message)
                implements Input<M> {}

        /** @param tokens how many the answer has; negative if the message is an error */
        record Ended<M>(int attempt, int tokens, M message) implements Input<M> {}

        /** The attempt's stream is gone, or its coordinator takes no requests. */
        record Broken<M>(int attempt, String why) implements Input<M> {}

        /** The answer to {@link Effect.Ask}, with a null duty if the coordinator cannot be reached or has another model. */
        record Replied<M>(NodeId coordinator, @Nullable CoordinatorState duty, String reason) implements Input<M> {}

        /** The client is gone. */
        record Cancel<M>() implements Input<M> {}

        record Tick<M>() implements Input<M> {}
    }

    /** What to do. The answer ends with one {@link End} or {@link Fail}, unless it is cancelled. */
    public sealed interface Effect<M> {
        record Start<M>(int attempt, NodeId coordinator, Progress progress) implements Effect<M> {}

        /** Withdraw the attempt. */
        record Stop<M>(int attempt) implements Effect<M> {}

        /** Ask for the coordinator's {@link CoordinatorState}. */
        record Ask<M>(NodeId coordinator) implements Effect<M> {}

        /** Look for coordinators. What is found comes as {@link Input.Known}. */
        record Discover<M>() implements Effect<M> {}

        record Deliver<M>(M message) implements Effect<M> {}

        record End<M>(M message) implements Effect<M> {}

        record Fail<M>(String why) implements Effect<M> {}
    }

    private final List<Effect<M>> effects = new ArrayList<>();
    private final List<ChosenToken> delivered = new ArrayList<>();
    private final Set<NodeId> coordinators = new LinkedHashSet<>();

    /** Coordinators that have told other tokens than the client has. */
    private final Set<NodeId> disbelieved = new HashSet<>();

    /** When each question was asked that has no reply yet. */
    private final Map<NodeId, Long> asked = new HashMap<>();

    private Provenance provenance = Provenance.NONE;
    private @Nullable NodeId current;

    /** What the current coordinator last replied; null if it could not be reached. */
    private @Nullable CoordinatorState duty;

    private int attempt;
    private int moves;
    private boolean hasMoved;
    private String trouble = "no coordinator takes requests";
    private String successorSays = "";
    private long askAtNanos = NEVER;
    private long lostSinceNanos = NEVER;
    private long nowNanos;
    private boolean over;

    public AnswerOwner() {
        this(Progress.NONE);
    }

    /** @param had what another owner has delivered */
    public AnswerOwner(Progress had) {
        delivered.addAll(had.tokens());
        provenance = had.provenance();
        moves = had.recoveries();
    }

    /** Whether what this attempt says still counts. */
    public boolean isCurrent(int number) {
        return !over && current != null && number == attempt;
    }

    @Override
    public List<Effect<M>> handle(Input<M> input, long now) {
        effects.clear();
        nowNanos = now;
        if (over) {
            return effects;
        }
        switch (input) {
            case Input.Begin<M>(NodeId first) -> {
                if (first == null) {
                    lose(trouble);
                } else {
                    start(first);
                }
            }
            case Input.Known<M>(List<NodeId> more) ->
                more.stream().filter(each -> !disbelieved.contains(each)).forEach(coordinators::add);
            case Input.Token<M> token when isCurrent(token.attempt()) -> take(token);
            case Input.Ended<M> end
            when isCurrent(end.attempt()) -> {
                if (end.tokens() < 0 || end.tokens() == delivered.size()) {
                    over = true;
                    effects.add(new Effect.End<>(end.message()));
                } else {
                    disbelieve();
                }
            }
            case Input.Broken<M> broken when isCurrent(broken.attempt()) -> lose(broken.why());
            case Input.Token<M> _, Input.Ended<M> _, Input.Broken<M> _ -> {}
            case Input.Replied<M> reply -> replied(reply);
            case Input.Cancel<M>() -> {
                stop();
                over = true;
            }
            case Input.Tick<M>() -> tick();
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return over ? NEVER : askAtNanos;
    }

    private void take(Input.Token<M> next) {
        if (next.index() == delivered.size()) {
            delivered.add(next.token());
            provenance = next.provenance();
            hasMoved = false;
            effects.add(new Effect.Deliver<>(next.message()));
        } else if (next.index() > delivered.size()
                || delivered.get(next.index()).id() != next.token().id()) {
            disbelieve();
            return;
        }
        isAlive();
        lostSinceNanos = NEVER;
    }

    private void isAlive() {
        duty = CoordinatorState.SERVING;
        asked.remove(current);
        askAtNanos = nowNanos + QUIET_NANOS;
    }

    private void disbelieve() {
        disbelieved.add(current);
        coordinators.remove(current);
        lose("the coordinator that took over tells another answer");
    }

    private void lose(String why) {
        stop();
        trouble = why;
        lostSinceNanos = Math.min(lostSinceNanos, nowNanos);
        // A coordinator that has just refused is not asked again at once.
        askAtNanos = nowNanos + (attempt > 1 ? SEARCH_NANOS : 0);
    }

    private void stop() {
        if (current != null) {
            effects.add(new Effect.Stop<>(attempt));
            current = null;
        }
    }

    private void start(NodeId coordinator) {
        stop();
        if (attempt > 0 && !hasMoved) {
            hasMoved = true;
            moves++;
        }
        current = coordinator;
        coordinators.add(coordinator);
        isAlive();
        effects.add(new Effect.Start<>(++attempt, coordinator, new Progress(delivered, provenance, moves)));
    }

    private void tick() {
        if (nowNanos < askAtNanos) {
            return;
        }
        Duration patience = coordinators.size() > 1 ? PATIENCE : LONE_PATIENCE;
        if (current == null && (attempt >= MAX_ATTEMPTS || nowNanos - lostSinceNanos >= patience.toNanos())) {
            over = true;
            effects.add(new Effect.Fail<>(trouble.replaceFirst("\\.( Ask again\\.)?$", "")
                    + (coordinators.size() > 1
                            ? ", and no other coordinator took over within " + patience.toSeconds() + " s"
                            : "")
                    + (successorSays.isEmpty() ? ". Ask again." : ": " + successorSays)));
            return;
        }
        if (wouldMoveTo(CoordinatorState.SERVING)) {
            effects.add(new Effect.Discover<>());
            coordinators.forEach(this::ask);
        } else if (current != null) {
            ask(current);
        }
        askAtNanos = nowNanos + SEARCH_NANOS;
    }

    private void ask(NodeId coordinator) {
        if (asked.putIfAbsent(coordinator, nowNanos) == null) {
            effects.add(new Effect.Ask<>(coordinator));
        }
    }

    /** Whether a coordinator with this duty would do better than the current one. */
    private boolean wouldMoveTo(CoordinatorState offered) {
        Long since = asked.get(current);
        boolean isSilent = current == null || duty == null || since != null && nowNanos - since >= REPLY_NANOS;
        return isSilent
                ? offered.takesRequests()
                : offered == CoordinatorState.SERVING && duty != CoordinatorState.SERVING;
    }

    private void replied(Input.Replied<M> reply) {
        NodeId from = reply.coordinator();
        CoordinatorState told = reply.duty();
        if (asked.remove(from) == null || !coordinators.contains(from)) {
            return;
        }
        if (from.equals(current)) {
            duty = told;
            if (told != null && told.takesRequests()) {
                lostSinceNanos = NEVER; // It may prefill a long prompt for minutes before the next token.
            }
            if (told == CoordinatorState.SERVING) {
                askAtNanos = nowNanos + QUIET_NANOS;
            }
        } else if (told != null && wouldMoveTo(told) && attempt < MAX_ATTEMPTS) {
            start(from);
        } else if (told == CoordinatorState.TAKING_OVER && lostSinceNanos != NEVER) {
            lostSinceNanos = nowNanos;
        } else if (told == CoordinatorState.NOT_READY) {
            successorSays = reply.reason();
        }
    }
}
