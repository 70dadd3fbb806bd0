package shoal.verticles.prefix;

import io.vertx.core.Future;
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CancellationException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.DoubleFunction;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;
import shoal.core.prefix.PrefillChoice;
import shoal.core.prefix.PrefillMessage;
import shoal.core.prefix.StateKind;
import shoal.engine.generate.PromptSource;
import shoal.engine.model.Stage;
import shoal.engine.prefix.PrefillReceiver;
import shoal.engine.prefix.PrefixStates;
import shoal.engine.prefix.RemotePrefiller;
import shoal.verticles.peer.PeerConnection;

/** Has another machine prefill a prompt, if that is measured to be faster. Whatever goes wrong, the prompt is prefilled here instead. */
public final class RemotePrefillClient implements PromptSource {
    /** Fewer new tokens are prefilled here without a question. The measurement alone takes about as many. */
    private static final int LEAST_TOKENS = RemotePrefiller.MOST_MEASURED + 1;

    /** The next turn of a chat does not repeat a prompt's last tokens, so a state that cannot be cut must end before them. */
    private static final int TEMPLATE_TAIL = 8;

    private static final int[] PROBE_BYTES = {256 << 10, 1 << 20, PrefillMessage.MAX_PROBE_BYTES};
    private static final long LEAST_WAIT_NANOS = 3_000_000_000L;
    private static final long MOST_WAIT_NANOS = 20_000_000_000L;

    private final Supplier<Future<PeerConnection>> peer;
    private final Stage stage;
    private final Supplier<StateKind> kind;
    private final CacheType sent;
    private final Consumer<Outcome> told;
    private long localNanosPerToken;

    /**
     * What became of one prompt.
     *
     * @param tokens how many the other machine has prefilled
     * @param nanos from sending the tokens until their state was here; 0 unless all of it came
     * @param exact whether their state is the one that this machine would have computed
     * @param words for the user
     */
    public record Outcome(int tokens, long nanos, boolean exact, String words) {}

    /**
     * @param peer connects to the prefill node, or to any process of its swarm
     * @param stage has all layers
     * @param sent the sent in which keys and values travel
     */
    public RemotePrefillClient(
            Supplier<Future<PeerConnection>> peer,
            Stage stage,
            Supplier<StateKind> kind,
            CacheType sent,
            Consumer<Outcome> told) {
        this.peer = peer;
        this.stage = stage;
        this.kind = kind;
        this.sent = sent;
        this.told = told;
    }

    /** Takes a token to need so long on this machine, instead of measuring that. */
    public RemotePrefillClient assuming(Duration perToken) {
        localNanosPerToken = perToken.toNanos();
        return this;
    }

    @Override
    public @Nullable SequenceMemory beginning(int[] prompt, int held, BooleanSupplier goesOn) {
        int count = stage.memory().snapshotBytes() == 0
                ? prompt.length - 1
                : (prompt.length - TEMPLATE_TAIL) / CacheShape.PAGE_POSITIONS * CacheShape.PAGE_POSITIONS;
        if (count - held < LEAST_TOKENS) {
            return null;
        }
        SequenceMemory own = stage.openSequence();
        SequenceMemory theirs = stage.openSequence();
        SequenceMemory best = null;
        try {
            ask(Arrays.copyOf(prompt, count), held, own, theirs, goesOn);
            best = usable(theirs) > usable(own) ? theirs : own;
            best = usable(best) > held ? best : null;
            return best;
        } finally {
            for (SequenceMemory memory : List.of(own, theirs)) {
                if (memory != best) {
                    memory.close();
                }
            }
        }
    }

    private static int usable(SequenceMemory memory) {
        return memory.resumePoint(memory.length());
    }

    /** @param own gets the tokens with which this machine is measured, so that they are not lost */
    private void ask(int[] tokens, int held, SequenceMemory own, SequenceMemory theirs, BooleanSupplier goesOn) {
        boolean exact = true;
        try (var line = new RemotePrefillStream(peer.get(), goesOn)) {
            line.send(new PrefillMessage.Ask(kind.get().model(), false));
            if (localNanosPerToken == 0) {
                localNanosPerToken =
                        RemotePrefiller.nanosPerToken(end -> PrefixStates.read(stage, own, tokens, end, _ -> {}));
            }
            int here = Math.max(held, own.length());
            long localNanos = localNanosPerToken * (tokens.length - here);
            long until = System.nanoTime() + Math.clamp(localNanos / 2, LEAST_WAIT_NANOS, MOST_WAIT_NANOS);
            PrefillMessage.Offer offer = line.next(PrefillMessage.Offer.class, until);
            if (!offer.kind().model().equals(kind.get().model()) || offer.mostTokens() < tokens.length) {
                throw new IOException("it takes only " + offer.mostTokens() + " tokens of its model");
            }
            Arithmetic ours = kind.get().arithmetic();
            Arithmetic there = offer.kind().arithmetic();
            if (!there.differsOnlyInRounding(ours)) {
                throw new IOException("its context gives this model another RoPE. Set the same context on both");
            }
            PrefillChoice choice = choose(
                    line, offer, tokens.length, here, PrefillReceiver.bytes(own.shape(), sent, tokens.length), until);
            String prefiller = "node " + offer.reader().toShortHex();
            if (!choice.isRemoteCheaper()) {
                told.accept(new Outcome(
                        0,
                        0,
                        true,
                        String.format(
                                Locale.ROOT,
                                "The prompt is read here, in about %.1f s; %s would take %.1f s with the transfer.",
                                choice.localNanos() / 1e9,
                                prefiller,
                                choice.remoteNanos() / 1e9)));
                return;
            }
            // A CPU that is asked for int8 computes in int8, whatever it offers.
            exact = sent == own.shape().type()
                    && ours.equals(sent == CacheType.INT8 ? there.withCache(Arithmetic.INT8) : there);
            long begun = System.nanoTime();
            line.send(new PrefillMessage.Read(
                    sent.label(), Arrays.stream(tokens).boxed().toList()));
            PrefillReceiver.receive(
                    theirs,
                    tokens.length,
                    sent,
                    end -> line.next(PrefillMessage.Block.class, begun + choice.deadlineNanos(end)));
            long nanos = System.nanoTime() - begun;
            told.accept(new Outcome(
                    tokens.length,
                    nanos,
                    exact,
                    String.format(
                            Locale.ROOT,
                            "%,d tokens were read by %s in %.1f s, against about %.1f s here.%s",
                            tokens.length,
                            prefiller,
                            nanos / 1e9,
                            choice.localNanos() / 1e9,
                            exact ? "" : " Its kernels or a cache sent differ, so the answer may differ too.")));
        } catch (IOException | MalformedException | IllegalArgumentException failure) {
            int taken = usable(theirs) > Math.max(held, own.length()) ? usable(theirs) : 0;
            told.accept(new Outcome(
                    taken,
                    0,
                    exact || taken == 0,
                    "The prompt is read here"
                            + (taken == 0 ? "" : " from token " + taken + " on") + ", not on the other machine: "
                            + Bounds.printable(String.valueOf(failure.getMessage()))));
        } catch (CancellationException stopped) {
            told.accept(new Outcome(0, 0, exact, "The prefill was stopped."));
        }
    }

    /** A young connection is slower than it will be. So probes grow while only the link speaks against it, for a tenth of the local time. */
    private PrefillChoice choose(
            RemotePrefillStream line, PrefillMessage.Offer offer, int tokens, int held, long bytes, long untilNanos)
            throws IOException {
        long roundTrip = probe(line, 0, untilNanos);
        DoubleFunction<PrefillChoice> at = rate ->
                new PrefillChoice(tokens, held, localNanosPerToken, offer.nanosPerToken(), bytes, rate, roundTrip);
        PrefillChoice choice = at.apply(Double.POSITIVE_INFINITY);
        if (!choice.isRemoteCheaper()) {
            return choice;
        }
        for (int size : PROBE_BYTES) {
            long nanos = probe(line, size, untilNanos);
            choice = at.apply(size * 1e9 / Math.max(nanos / 4, nanos - roundTrip));
            if (choice.isRemoteCheaper() || 4 * nanos > choice.localNanos() / 10) {
                break;
            }
        }
        return choice;
    }

    private static long probe(RemotePrefillStream line, int bytes, long untilNanos) throws IOException {
        long begun = System.nanoTime();
        line.send(new PrefillMessage.AskProbe(bytes));
        line.next(PrefillMessage.Probe.class, untilNanos);
        return System.nanoTime() - begun;
    }
}
