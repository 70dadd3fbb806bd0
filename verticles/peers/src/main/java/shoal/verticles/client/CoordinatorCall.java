package shoal.verticles.client;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SamplingValues;
import shoal.codec.wire.StreamKind;
import shoal.core.dht.DhtKeys;
import shoal.core.serving.AnswerOwner;
import shoal.core.serving.AnswerOwner.Effect;
import shoal.core.serving.AnswerOwner.Input;
import shoal.verticles.bus.CoordinatorDiscovery;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.peer.WakeRequest;

/** One call to a coordinator by QUIC. An {@link AnswerOwner} takes it on to those that take over. One event loop. */
final class CoordinatorCall {
    private static final Logger LOG = LoggerFactory.getLogger(CoordinatorCall.class);

    /** A silent coordinator is asked at this interval what it waits for. */
    private static final long WHY_MILLIS = 500;

    private static final long AWAITED_NANOS = Duration.ofSeconds(20).toNanos();

    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private final Vertx vertx;
    private final PeerNetwork endpoint;
    private final GenerationFrame.Generate original;
    private final @Nullable SamplingValues chosen;
    private final GenerateClient.Listener heard;
    private final Promise<GenerateClient.Answer> whole = Promise.promise();
    private final List<GenerationFrame.GeneratedToken> pieces = new ArrayList<>();
    private final StringBuilder text = new StringBuilder();

    /** The addresses that the caller has named and that have not answered yet. */
    private final Set<Endpoint> unreached = new LinkedHashSet<>();

    private final Set<Endpoint> dialling = new HashSet<>();
    private final Map<NodeId, Supplier<Future<PeerConnection>>> coordinators = new LinkedHashMap<>();
    private @Nullable StateMachineDriver<Input<Frame>, Effect<Frame>> driver;
    private @Nullable Telling telling;
    private GenerationFrame.@Nullable GenerationStarted started;

    /** What happens if the first coordinator refuses; null once it is known that another may go on. */
    private @Nullable Consumer<PeerRefusedException> refused;

    /** The root of the first coordinator's model. */
    private Hash256 model = Hash256.ZERO;

    /** With the first coordinator's recommendations filled in: one that takes over must be asked exactly the same. */
    private GenerationFrame.@Nullable Generate request;

    private long heardNanos = System.nanoTime();
    private boolean hasWoken;
    private boolean wantsReceipt;
    private String waitingReason = "";
    private long spokeNanos = System.nanoTime();

    CoordinatorCall(
            Vertx vertx,
            PeerNetwork endpoint,
            GenerationFrame.Generate request,
            @Nullable SamplingValues chosen,
            GenerateClient.Listener heard) {
        this.vertx = vertx;
        this.endpoint = endpoint;
        this.original = request;
        this.chosen = chosen;
        this.heard = heard;
    }

    Future<GenerateClient.Answer> whole() {
        return whole.future();
    }

    /** @param named the first of them that answers is asked; the others are, beside those that it knows, when it is lost */
    void begin(List<Endpoint> named) {
        long timer = vertx.setPeriodic(WHY_MILLIS, _ -> {
            if (telling != null && System.nanoTime() - heardNanos > TimeUnit.MILLISECONDS.toNanos(WHY_MILLIS)) {
                telling.askWhy();
            }
        });
        whole.future().onComplete(_ -> {
            vertx.cancelTimer(timer);
            stop();
        });
        unreached.addAll(named);
        askFirst(named, 0);
    }

    /** Call it before {@link #begin}. */
    void wantReceipt(boolean wanted) {
        wantsReceipt = wanted;
    }

    void withdraw() {
        whole.tryFail("the request was withdrawn");
    }

    private void stop() {
        if (driver != null) {
            driver.stop();
        }
        if (telling != null) {
            telling.close();
        }
    }

    private void askFirst(List<Endpoint> named, int index) {
        Consumer<Throwable> next = failure -> wakeOr(named, index, failure, () -> {
            boolean isAnswer = failure instanceof PeerRefusedException refusal
                    && telling != null
                    && refusal.code() != ErrorCode.NOT_READY;
            if (index + 1 == named.size() || isAnswer) {
                whole.tryFail(failure);
            } else {
                askFirst(named, index + 1);
            }
        });
        telling = null;
        reach(named.get(index))
                .compose(peer -> learnOthers(peer).compose(_ -> duty(peer)).map(duty -> own(peer.id(), duty, next)))
                .onFailure(next::accept);
    }

    private NodeId own(NodeId first, GenerationFrame.StateReport duty, Consumer<Throwable> next) {
        boolean follows = duty.duty() == CoordinatorState.STANDING_BY || duty.duty() == CoordinatorState.TAKING_OVER;
        model = duty.model();
        refused = follows ? null : next::accept;
        if (!whole.future().isComplete()) {
            driver = new StateMachineDriver<>(
                    vertx, new AnswerOwner<>(), new Input.Tick<>(), this::carryOut, (_, fault) -> whole.tryFail(fault));
            feed(new Input.Known<>(List.copyOf(coordinators.keySet())));
            feed(new Input.Begin<>(follows ? null : first));
        }
        return first;
    }

    private void feed(Input<Frame> input) {
        if (driver != null) {
            driver.feed(input);
        }
    }

    private Future<PeerConnection> reach(Endpoint address) {
        return endpoint.connect(address).onSuccess(peer -> {
            unreached.remove(address);
            coordinators.put(peer.id(), () -> endpoint.connect(address));
        });
    }

    /** A coordinator that is not ready may have nodes that sleep. If it wakes them, it is asked once more. */
    private void wakeOr(List<Endpoint> named, int index, Throwable failure, Runnable otherwise) {
        if (hasWoken || !(failure instanceof PeerRefusedException refusal && refusal.code() == ErrorCode.NOT_READY)) {
            otherwise.run();
            return;
        }
        endpoint.connect(named.get(index))
                .compose(peer -> WakeRequest.send(peer, reason -> LOG.warn("{}", reason)))
                .otherwise(false)
                .onSuccess(woken -> {
                    hasWoken = woken;
                    if (woken) {
                        askFirst(named, index);
                    } else {
                        otherwise.run();
                    }
                });
    }

    private Future<GenerationFrame.Generate> learnSampling(PeerConnection peer) {
        SamplingValues own = chosen;
        if (own == null || request != null) {
            return Future.succeededFuture(Objects.requireNonNullElse(request, original));
        }
        return peer.ask(StreamKind.GENERATE, new GenerationFrame.AskSampling(), TIMEOUT)
                .map(GenerationFrame.SamplingDefaults.class::cast)
                .map(defaults ->
                        original.withSampling(own.over(defaults.recommended()).applyTo(original.sampling())));
    }

    /** The cluster's other coordinators, as the first one knows them. */
    private Future<?> learnOthers(PeerConnection peer) {
        if (peer.cluster().isEmpty()) {
            return Future.succeededFuture();
        }
        return peer.ask(StreamKind.DHT, new DhtFrame.FindProviders(DhtKeys.cluster(peer.cluster())), ASK_TIMEOUT)
                .onSuccess(answer -> {
                    if (answer instanceof DhtFrame.Providers providers) {
                        CoordinatorDiscovery.among(providers.records(), peer.id())
                                .forEach(other -> coordinators.putIfAbsent(other.id(), () -> endpoint.connect(other)));
                    }
                })
                .otherwiseEmpty();
    }

    private Future<PeerConnection> connect(NodeId coordinator) {
        return Objects.requireNonNull(coordinators.get(coordinator)).get();
    }

    /** Says now and then what a long failover waits for. */
    private void tellAwaited(GenerationFrame.StateReport told) {
        boolean recovers = told.duty() == CoordinatorState.RECOVERING || told.duty() == CoordinatorState.TAKING_OVER;
        if (recovers && waitingReason.isEmpty() && System.nanoTime() - spokeNanos >= AWAITED_NANOS) {
            spokeNanos = System.nanoTime();
            LOG.warn("{}", told.reason());
        }
    }

    private static Future<GenerationFrame.StateReport> duty(PeerConnection peer) {
        return peer.ask(StreamKind.GENERATE, new GenerationFrame.AskState(), TIMEOUT)
                .map(GenerationFrame.StateReport.class::cast);
    }

    private Future<Input<Frame>> ask(PeerConnection peer) {
        return duty(peer)
                .onSuccess(this::tellAwaited)
                .map(told ->
                        new Input.Replied<>(peer.id(), model.equals(told.model()) ? told.duty() : null, told.reason()));
    }

    private void carryOut(Effect<Frame> effect) {
        switch (effect) {
            case Effect.Start<Frame> wish -> telling = new Telling(wish);
            case Effect.Stop<Frame> _ -> Objects.requireNonNull(telling).close();
            case Effect.Ask<Frame>(NodeId coordinator) ->
                connect(coordinator)
                        .compose(this::ask)
                        .otherwise(new Input.Replied<>(coordinator, null, ""))
                        .onSuccess(this::feed);
            case Effect.Discover<Frame>() ->
                List.copyOf(unreached).stream()
                        .filter(dialling::add)
                        .forEach(address -> reach(address)
                                .onComplete(_ -> dialling.remove(address))
                                .onSuccess(peer -> feed(new Input.Known<>(List.of(peer.id())))));
            case Effect.Deliver<Frame>(Frame frame) -> {
                spokeNanos = System.nanoTime();
                var piece = (GenerationFrame.GeneratedToken) frame;
                pieces.add(piece);
                heardNanos = System.nanoTime();
                tell(piece.token(), piece.text());
            }
            case Effect.End<Frame>(Frame last) -> end(last);
            case Effect.Fail<Frame>(String why) -> whole.tryFail(new PeerRefusedException(ErrorCode.LOST, why));
        }
    }

    private void tell(@Nullable Integer token, String more) {
        text.append(more);
        try {
            heard.hear(token, more);
        } catch (RuntimeException unheard) {
            whole.tryFail(unheard);
        }
    }

    private void end(Frame last) {
        if (last instanceof ConnectionFrame.Refused(ErrorCode code, String message)) {
            whole.tryFail(new PeerRefusedException(code, message));
            return;
        }
        var done = (GenerationFrame.GenerationDone) last;
        tell(null, done.text());
        whole.tryComplete(new GenerateClient.Answer(
                started == null ? List.of() : started.promptTokens(),
                started == null ? List.of() : started.stages(),
                pieces.stream().map(GenerationFrame.GeneratedToken::token).toList(),
                List.copyOf(pieces),
                text.toString(),
                done.stopped(),
                done.firstTokenMicros(),
                done.totalMicros(),
                Objects.requireNonNull(telling).receipt,
                done.exact()));
    }

    /** One coordinator's answer. */
    private final class Telling {
        private final int attempt;
        private final NodeId coordinator;
        private @Nullable FrameStream stream;
        private GenerationFrame.@Nullable Generate sent;
        private GenerationFrame.TokenContext context =
                new GenerationFrame.TokenContext(Provenance.NONE, SamplingState.START);
        private @Nullable String receipt;
        private int index;
        private boolean askingWhy;
        private boolean closed;

        Telling(Effect.Start<Frame> wish) {
            attempt = wish.attempt();
            coordinator = wish.coordinator();
            connect(coordinator)
                    .compose(peer -> learnSampling(peer)
                            .compose(asked -> peer.open(StreamKind.GENERATE)
                                    .onSuccess(opened -> ask(opened, asked, wish.progress()))))
                    .onFailure(failure -> broken(
                            failure instanceof PeerRefusedException refusal ? refusal.code() : ErrorCode.LOST,
                            String.valueOf(failure.getMessage())));
        }

        private void ask(FrameStream opened, GenerationFrame.Generate asked, Progress progress) {
            stream = opened;
            PeerConnection peer = opened.peer();
            if (closed) {
                opened.reset();
                return;
            }
            opened.onFrame(this::hear)
                    .onClose(() -> broken(ErrorCode.LOST, peer + " went away before the answer was whole. Ask again."));
            if (wantsReceipt) {
                opened.send(new GenerationFrame.WantReceipt());
            }
            index = progress.tokens().size();
            opened.send(new GenerationFrame.Resume(progress));
            opened.send(asked).onSuccess(_ -> opened.end());
            sent = asked;
        }

        void askWhy() {
            if (askingWhy || started == null || stream == null || closed) {
                return;
            }
            askingWhy = true;
            stream.peer()
                    .ask(StreamKind.GENERATE, new GenerationFrame.AskWaiting(), TIMEOUT)
                    .onSuccess(answer -> {
                        askingWhy = false;
                        if (answer instanceof GenerationFrame.Waiting(String reason) && !reason.equals(waitingReason)) {
                            waitingReason = reason;
                            if (!reason.isEmpty()) {
                                LOG.warn("{}", reason);
                            }
                        }
                    });
        }

        private void hear(Frame frame) {
            if (closed) {
                return;
            }
            switch (frame) {
                case GenerationFrame.GenerationStarted start -> {
                    started = started == null ? start : started;
                    request = sent;
                    refused = null;
                }
                case GenerationFrame.TokenContext next -> context = next;
                case GenerationFrame.GeneratedToken piece ->
                    feed(new Input.Token<>(
                            attempt,
                            index++,
                            new ChosenToken(piece.token(), piece.logProbability(), piece.top(), context.state()),
                            context.provenance(),
                            piece));
                case GenerationFrame.Receipt(String json) -> receipt = json;
                case GenerationFrame.GenerationDone _ -> feed(new Input.Ended<>(attempt, index, frame));
                case ConnectionFrame.Refused(ErrorCode code, String message)
                when refused != null || code == ErrorCode.NOT_READY -> broken(code, message);
                case ConnectionFrame.Refused _ -> feed(new Input.Ended<>(attempt, -1, frame));
                default -> broken(ErrorCode.MALFORMED, "the coordinator answered with " + frame.type() + ".");
            }
        }

        private void broken(ErrorCode code, String message) {
            Consumer<PeerRefusedException> first = refused;
            if (closed) {
                return;
            }
            if (first == null || code == ErrorCode.LOST) {
                refused = null;
                feed(new Input.Broken<>(attempt, message));
            } else {
                stop();
                first.accept(new PeerRefusedException(code, message));
            }
        }

        void close() {
            closed = true;
            if (stream != null) {
                stream.reset();
            }
        }
    }
}
