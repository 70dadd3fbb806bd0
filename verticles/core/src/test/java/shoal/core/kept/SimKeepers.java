package shoal.core.kept;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.SamplingState;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

/** Machines that keep one answer, in virtual time. Each effect is checked against the rules that must hold at any moment. */
final class SimKeepers {
    static final AnswerTranscript.End FINISHED = new AnswerTranscript.End("finished", true);
    static final AnswerTranscript.End CANCELLED = new AnswerTranscript.End("cancelled", true);
    static final AnswerTranscript.End FAILED = new AnswerTranscript.End("failed", false);

    private static final Duration CONNECTION_TIMEOUT = Duration.ofSeconds(10);

    final Simulation sim;
    final List<Keeper> all = new ArrayList<>();
    int takeovers;

    /** Whether the user has stopped the answer at a machine that had it. */
    boolean wasStopped;

    private final RandomGenerator random;
    private final Set<NodeId> audience = new HashSet<>();

    /** The hash of each text that a writer has had. Writers differ, so a copy that mixes two has none of them. */
    private final Set<Integer> texts = new HashSet<>(Set.of(0));

    SimKeepers(long seed) {
        sim = Simulation.of(seed);
        random = sim.random("keepers", 0);
    }

    Keeper join(boolean standsBy) {
        var keeper = new Keeper(standsBy);
        all.add(keeper);
        keeper.moveTo(0);
        return keeper;
    }

    void run(int seconds) {
        sim.runFor(Duration.ofSeconds(seconds));
    }

    List<Keeper> writers() {
        return all.stream().filter(each -> each.writing != null).toList();
    }

    final class Keeper {
        final NodeId id =
                NodeId.ofPublicKey(new ByteWriter().putLong(random.nextLong()).toBytes());
        final boolean standsBy;
        int delayMillis = 5;
        int millisPerByte;
        int tokenMillis = 200;

        @Nullable AnswerCopy replica;

        private @Nullable SimMachine<AnswerCopyInput, AnswerCopyEffect> driver;
        private @Nullable Object writing;
        private @Nullable AnswerReplicationReply response;
        private AnswerTranscript.@Nullable End wholeEnd;
        private final Set<Long> abandoned = new HashSet<>();
        private int side;
        private long movedNanos;

        private Keeper(boolean standsBy) {
            this.standsBy = standsBy;
        }

        void ask() {
            all.stream().filter(each -> each.standsBy || each == this).forEach(each -> audience.add(each.id));
            keep(
                    new AnswerTranscript.Question(AnswerTranscript.CHAT, ByteBuffer.allocate(300)),
                    new AnswerRequestContext(OptionalLong.of(-7), audience));
            feed(new AnswerCopyInput.Begin());
        }

        void feed(AnswerCopyInput input) {
            if (driver != null) {
                wasStopped |= input instanceof AnswerCopyInput.Stop;
                driver.feed(input);
            }
        }

        boolean has(Predicate<AnswerTranscript> test) {
            return replica != null && test.test(replica.transcript());
        }

        /** Only machines on one side of a partition reach each other. */
        void moveTo(int other) {
            side = other;
            movedNanos = sim.nowNanos();
            all.stream()
                    .filter(each -> each.side == side && each.has(AnswerTranscript::isWhole))
                    .forEach(each -> each.feed(new AnswerCopyInput.Resend()));
        }

        void crash() {
            forget();
            moveTo(-1 - all.indexOf(this));
        }

        @Override
        public String toString() {
            return id.toShortHex()
                    + (standsBy ? " (standby): " : ": ")
                    + (replica == null
                            ? "nothing"
                            : replica.handle(
                                    new AnswerCopyInput.Received(id, new AnswerReplicationRequest.Probe(false)),
                                    sim.nowNanos()));
        }

        private void forget() {
            if (driver != null) {
                driver.stop();
            }
            driver = null;
            replica = null;
            writing = null;
            wholeEnd = null;
            abandoned.clear();
        }

        private void keep(AnswerTranscript.Question question, AnswerRequestContext origin) {
            assertEquals(new AnswerRequestContext(OptionalLong.of(-7), audience), origin);
            var kept = new AnswerCopy(id, question, origin);
            replica = kept;
            driver = sim.drive(kept, new AnswerCopyInput.Tick(), effect -> carryOut(kept, effect));
        }

        private void carryOut(AnswerCopy kept, AnswerCopyEffect effect) {
            AnswerTranscript text = kept.transcript();
            switch (effect) {
                case AnswerCopyEffect.StartWriting(boolean isTakeover) -> {
                    assertTrue(writing == null
                            && !text.isOver()
                            && text.question().body().hasRemaining());
                    takeovers += isTakeover ? 1 : 0;
                    writing = new Object();
                    write(writing, text);
                }
                case AnswerCopyEffect.StopWriting() -> writing = null;
                case AnswerCopyEffect.Changed() -> {
                    assertTrue(texts.contains(text.content().toString().hashCode()), "nobody has written this text");
                    assertTrue(text.isOver()
                            || text.mark().tokens() == text.content().length());
                    assertTrue(wholeEnd == null || kept.isStopped(), "a whole answer has changed");
                    wholeEnd = text.isWhole() ? text.end() : wholeEnd;
                }
                case AnswerCopyEffect.FindStandbys() ->
                    later(
                            kept,
                            Duration.ofMillis(1),
                            new AnswerCopyInput.Standbys(all.stream()
                                    .filter(each -> each.standsBy && seemsConnected(each))
                                    .map(each -> each.id)
                                    .toList()));
                case AnswerCopyEffect.Send send -> send(kept, send);
                case AnswerCopyEffect.Abandon(long call) -> abandoned.add(call);
                case AnswerCopyEffect.Respond(AnswerReplicationReply reply) -> response = reply;
                case AnswerCopyEffect.Drop() -> {
                    assertTrue(FAILED.equals(text.end()), "a copy is lost");
                    forget();
                }
                case AnswerCopyEffect.HangUp _, AnswerCopyEffect.Copied _ -> {}
            }
        }

        private boolean seemsConnected(Keeper other) {
            return other.side == side
                    || sim.nowNanos() - Math.max(movedNanos, other.movedNanos) < CONNECTION_TIMEOUT.toNanos();
        }

        private void write(Object attempt, AnswerTranscript text) {
            sim.after(Duration.ofMillis(tokenMillis), () -> {
                if (attempt.equals(writing)) {
                    String letter = Character.toString('a' + all.indexOf(this));
                    var token = new ChosenToken(1, 0, List.of(), new SamplingState(0));
                    texts.add((text.content() + letter).hashCode());
                    feed(new AnswerCopyInput.Wrote(new AnswerTranscript.Growth(
                            List.of(1), new Progress(List.of(token), Provenance.NONE, 0), "", letter, "")));
                    write(attempt, text);
                }
            });
        }

        private void send(AnswerCopy kept, AnswerCopyEffect.Send send) {
            assertTrue(audience.contains(send.to()), "a newcomer hears of the answer");
            Keeper other = all.stream()
                    .filter(each -> each.id.equals(send.to()))
                    .findAny()
                    .orElseThrow();
            byte[] bytes = send.message().toBytes();
            Duration delay = Duration.ofMillis(delayMillis + other.delayMillis + random.nextInt(5));
            long sending = (long) bytes.length * other.millisPerByte;
            var broken = new AnswerCopyInput.Replied(send.call(), null);
            sim.after(delay.plusMillis(sending), () -> {
                // A message that has left arrives even if its call was abandoned.
                boolean arrives = side == other.side && !(sending > 0 && abandoned.contains(send.call()));
                AnswerReplicationReply reply = arrives ? other.receive(id, AnswerReplicationRequest.read(bytes)) : null;
                sim.after(delay, () -> {
                    boolean returns = arrives && side == other.side;
                    later(
                            kept,
                            returns ? Duration.ZERO : CONNECTION_TIMEOUT,
                            returns ? new AnswerCopyInput.Replied(send.call(), reply) : broken);
                });
            });
        }

        private AnswerReplicationReply receive(NodeId from, AnswerReplicationRequest message) {
            if (replica == null
                    && message instanceof AnswerReplicationRequest.Push push
                    && push.origin() instanceof AnswerRequestContext origin) {
                keep(AnswerTranscript.Question.NONE, origin);
            }
            response = new AnswerReplicationReply.Unknown();
            feed(new AnswerCopyInput.Received(from, message));
            return response;
        }

        private void later(AnswerCopy kept, Duration delay, AnswerCopyInput input) {
            sim.after(delay, () -> {
                if (kept.equals(replica)) {
                    feed(input);
                }
            });
        }
    }
}
