package shoal.verticles.api.kept;

import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SequencedSet;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.kept.AnswerCopyEffect;
import shoal.core.kept.AnswerCopyInput;
import shoal.core.kept.AnswerReplicationReply;
import shoal.verticles.driver.EffectLoop;
import shoal.verticles.driver.StateMachineDriver;

/** Drives the {@link AnswerCopy} of each kept answer in the store. One event loop. */
final class AnswerCopyDriver {
    /** So many finished answers go to a returning standby at a time. A day's would take all streams of its connection. */
    private static final int RESENT_AT_ONCE = 32;

    private final Vertx vertx;
    private final StandbyTransport standbys;
    private final BackgroundGeneration.Shared writers;
    private final Map<KeptAnswer, Driver> drivers = new HashMap<>();
    private final KeptAnswerStore shelf = new KeptAnswerStore(KeptAnswerStore.CAPACITY, this::dropped);
    private final SequencedSet<KeptAnswer> toResend = new LinkedHashSet<>();
    private final Set<KeptAnswer> resending = new HashSet<>();

    AnswerCopyDriver(Vertx vertx, StandbyTransport standbys, BackgroundGeneration.Shared writers) {
        this.vertx = vertx;
        this.standbys = standbys;
        this.writers = writers;
    }

    KeptAnswerStore shelf() {
        return shelf;
    }

    /** @param first makes a writer, a copy or a stopped answer of it @throws ApiException if the shelf has no room */
    void add(KeptAnswer answer, AnswerCopyInput first) {
        // The shelf must know the answer's size and state, but no effect may run before it has agreed.
        List<AnswerCopyEffect> effects = answer.replica.handle(first, StateMachineDriver.nowNanos());
        shelf.add(answer);
        if (shelf.holds(answer)) {
            var driver = new Driver(answer);
            drivers.put(answer, driver);
            effects.forEach(driver::carryOut);
            driver.setTimer();
        }
    }

    void feed(KeptAnswer answer, AnswerCopyInput input) {
        if (drivers.get(answer) instanceof Driver driver) {
            driver.feed(input);
        }
    }

    AnswerReplicationReply receive(KeptAnswer answer, AnswerCopyInput.Received message) {
        Driver driver = Objects.requireNonNull(drivers.get(answer));
        Promise<AnswerReplicationReply> reply = Promise.promise();
        driver.respond = reply::complete;
        driver.feed(message);
        driver.respond = _ -> {};
        return reply.future().result();
    }

    private void dropped(KeptAnswer answer) {
        feed(answer, new AnswerCopyInput.Dropped());
        drivers.remove(answer);
        toResend.remove(answer);
    }

    /** A standby that returns may have started anew. */
    void resendTo(NodeId standby) {
        shelf.all().stream()
                .filter(each -> each.replica.transcript().isWhole()
                        && each.replica.origin().admits(standby))
                .forEach(toResend::add);
        resend();
    }

    private void resend() {
        while (resending.size() < RESENT_AT_ONCE && !toResend.isEmpty()) {
            KeptAnswer answer = toResend.removeLast();
            resending.add(answer);
            feed(answer, new AnswerCopyInput.Resend());
        }
    }

    /** A {@link StateMachineDriver} would defer the inputs of HTTP requests, each of which has a context of its own. */
    private final class Driver {
        private final KeptAnswer answer;
        private final EffectLoop<AnswerCopyInput, AnswerCopyEffect> loop;
        private final Map<Long, Promise<Void>> calls = new HashMap<>();
        private Consumer<AnswerReplicationReply> respond = _ -> {};
        private Promise<Void> copied = Promise.promise();
        private @Nullable BackgroundGeneration writer;
        private long timer = -1;
        private long timerNanos = Long.MAX_VALUE;

        Driver(KeptAnswer answer) {
            this.answer = answer;
            loop = new EffectLoop<>(answer.replica, this::carryOut, (_, _) -> shelf.remove(answer));
        }

        void feed(AnswerCopyInput input) {
            if (loop.feed(input)) {
                setTimer();
            }
        }

        void setTimer() {
            long deadline = answer.replica.deadlineNanos();
            if (deadline < timerNanos) {
                vertx.cancelTimer(timer);
                timerNanos = deadline;
                long millis = Duration.ofNanos(deadline - StateMachineDriver.nowNanos())
                        .toMillis();
                timer = vertx.setTimer(Math.max(0, millis) + 1, _ -> {
                    timerNanos = Long.MAX_VALUE;
                    feed(new AnswerCopyInput.Tick());
                });
            }
        }

        void carryOut(AnswerCopyEffect effect) {
            switch (effect) {
                case AnswerCopyEffect.StartWriting(boolean isTakeover) -> {
                    copied = Promise.promise();
                    writer = new BackgroundGeneration(writers, answer, isTakeover, copied.future(), this::feed);
                    writer.start();
                }
                case AnswerCopyEffect.StopWriting() -> {
                    Objects.requireNonNull(writer).cancel();
                    writer = null;
                }
                case AnswerCopyEffect.Changed() -> {
                    shelf.count(answer);
                    answer.changed();
                }
                case AnswerCopyEffect.HangUp() -> answer.hangUp("");
                case AnswerCopyEffect.FindStandbys() ->
                    standbys.connected().onSuccess(all -> feed(new AnswerCopyInput.Standbys(all)));
                case AnswerCopyEffect.Send send -> send(send);
                case AnswerCopyEffect.Abandon(long call) ->
                    Optional.ofNullable(calls.remove(call)).ifPresent(Promise::complete);
                case AnswerCopyEffect.Respond(AnswerReplicationReply reply) -> respond.accept(reply);
                case AnswerCopyEffect.Copied() -> {
                    copied.tryComplete();
                    vertx.runOnContext(_ -> {
                        resending.remove(answer);
                        resend();
                    });
                }
                case AnswerCopyEffect.Drop() -> shelf.remove(answer);
            }
        }

        private void send(AnswerCopyEffect.Send wish) {
            long call = wish.call();
            Promise<Void> givenUp = Promise.promise();
            calls.put(call, givenUp);
            standbys.send(wish.to(), answer.id + "/copy", answer.user, wish.message(), givenUp.future())
                    .onComplete(reply -> {
                        calls.remove(call);
                        feed(new AnswerCopyInput.Replied(call, reply.result()));
                    });
        }
    }
}
