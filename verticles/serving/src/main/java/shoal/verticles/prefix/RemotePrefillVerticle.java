package shoal.verticles.prefix;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import io.vertx.core.WorkerExecutor;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.CacheType;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.core.prefix.PrefillMessage;
import shoal.core.prefix.StateKind;
import shoal.engine.model.Stage;
import shoal.engine.prefix.RemotePrefiller;
import shoal.engine.prefix.WholeModel;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerNetwork;

/** Prefills prompts for other machines, one at a time, where the profile allows it. Otherwise it passes them on to a node that does. */
public final class RemotePrefillVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(RemotePrefillVerticle.class);

    private static final int MOST_STREAMS = 64;
    private static final int MOST_PROBES = 4;

    /** For an asker that neither asks on nor takes what was sent. */
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /** A speed is measured again when it is so old, since the machine's load changes. */
    private static final long MEASURED_MILLIS = 60_000;

    /** Blocks that may wait for the link while the next layers are computed: 64 MiB. */
    private static final int MOST_UNSENT = 256;

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final Profile profile;
    private final boolean computes;
    private final Map<Hash256, Future<Long>> speeds = new HashMap<>();
    private WorkerExecutor worker;
    private int streams;
    private boolean prefilling;

    /** @param computes whether this process has kernels */
    @SuppressWarnings("NullAway.Init") // The worker is made when the verticle starts.
    public RemotePrefillVerticle(PeerNetwork peers, CommandBus bus, Profile profile, boolean computes) {
        this.peers = peers;
        this.bus = bus;
        this.profile = profile;
        this.computes = computes;
    }

    @Override
    public Future<?> start() {
        worker = vertx.createSharedWorkerExecutor("prefill", 2, 1, TimeUnit.DAYS);
        peers.onStream(StreamKind.PREFILL, stream -> {
            if (streams >= MOST_STREAMS) {
                stream.refuse(ErrorCode.BUSY, "it has " + MOST_STREAMS + " prefills open already");
            } else {
                new Session(stream).start();
            }
        });
        return Future.succeededFuture();
    }

    private Future<Long> speed(Hash256 model, WholeModel whole) {
        return speeds.computeIfAbsent(model, _ -> {
            vertx.setTimer(MEASURED_MILLIS, _ -> speeds.remove(model));
            return worker.executeBlocking(() -> RemotePrefiller.measure(whole.stages()), false);
        });
    }

    /** One asker's stream. */
    private final class Session {
        private final FrameStream stream;
        private final Semaphore room = new Semaphore(MOST_UNSENT);
        private @Nullable Hash256 offered;
        private @Nullable FrameStream onward;
        private @Nullable Future<?> answered;
        private int probes;
        private long idleTimer;
        private volatile boolean closed;

        Session(FrameStream stream) {
            this.stream = stream;
        }

        void start() {
            streams++;
            idleTimer = vertx.setTimer(TIMEOUT.toMillis(), _ -> stream.reset());
            stream.onClose(() -> {
                streams--;
                closed = true;
                room.release(MOST_UNSENT);
                vertx.cancelTimer(idleTimer);
                if (onward != null) {
                    onward.reset();
                }
            });
            stream.onEnd(this::askerHasEnded).onFrame(this::hear);
        }

        /** A search wants the offer alone. */
        private void askerHasEnded() {
            if (answered != null) {
                answered.onSuccess(_ -> {
                    if (offered != null) {
                        stream.end();
                    }
                });
            }
        }

        private void hear(Frame frame) {
            if (onward != null) {
                pass(frame, stream, onward);
                return;
            }
            Hash256 model = offered;
            switch (PrefillMessage.of(frame)) {
                case PrefillMessage.Ask ask when answered == null -> ask(ask);
                case PrefillMessage.AskProbe probe
                when model != null && probes < MOST_PROBES -> {
                    probes++;
                    stream.send(new PrefillMessage.Probe(probe.bytes()).toFrame());
                }
                case PrefillMessage.Read request when model != null -> startPrefill(request, model);
                default -> stream.reset();
            }
        }

        private void ask(PrefillMessage.Ask ask) {
            answered = offer(ask.model())
                    .recover(notHere -> ask.forwarded() ? Future.failedFuture(notHere) : forward(ask.model()))
                    .onFailure(this::refuse);
        }

        private Future<Void> offer(Hash256 model) {
            if (!computes || !profile.prefill().serve() || prefilling) {
                return Future.failedFuture(prefilling ? "it reads another prompt" : "it reads no prompts for others");
            }

            return bus.ask(BusAddresses.WHOLE_MODEL, new StageMessage.AskWholeModel(model, false))
                    .compose(whole -> speed(model, whole).compose(nanos -> {
                        offered = model;
                        Stage first = whole.stages().getFirst().stage();
                        var kind = StateKind.of(model, first.arithmetic());
                        return stream.send(
                                new PrefillMessage.Offer(peers.nodeId(), kind, nanos, whole.mostTokens()).toFrame());
                    }));
        }

        private Future<Void> forward(Hash256 model) {
            return PrefillNodeSearch.open(peers, bus, profile, model).compose(node -> {
                if (closed) {
                    node.reset();
                    return Future.succeededFuture();
                }
                onward = node;
                vertx.cancelTimer(idleTimer); // The prefill node has its own.
                node.onEnd(node::end)
                        .onClose(stream::end)
                        .onDrain(stream::resume)
                        .onFrame(frame -> pass(frame, node, stream));
                stream.onDrain(node::resume);
                return node.send(new PrefillMessage.Ask(model, true).toFrame());
            });
        }

        private static void pass(Frame frame, FrameStream from, FrameStream to) {
            to.send(frame);
            if (to.isFull()) {
                from.pause();
            }
        }

        private void startPrefill(PrefillMessage.Read request, Hash256 model) {
            offered = null;
            if (prefilling) {
                stream.refuse(ErrorCode.BUSY, "it reads another prompt");
                return;
            }
            prefilling = true;
            vertx.cancelTimer(idleTimer);
            long begun = System.nanoTime();
            bus.ask(
                            BusAddresses.WHOLE_MODEL,
                            new StageMessage.AskWholeModel(
                                    model, request.cache().equals(CacheType.INT8.label())))
                    .compose(whole -> worker.executeBlocking(() -> compute(request, whole), false))
                    .onComplete(_ -> {
                        prefilling = false;
                        idleTimer = vertx.setTimer(TIMEOUT.toMillis(), _ -> stream.reset());
                    })
                    .onFailure(this::refuse)
                    .onSuccess(tokens -> {
                        stream.send(new PrefillMessage.End().toFrame()).onComplete(_ -> stream.end());
                        LOG.info(
                                "read {} tokens for {} in {} ms",
                                tokens,
                                stream.peer(),
                                (System.nanoTime() - begun) / 1_000_000);
                    });
        }

        private int compute(PrefillMessage.Read request, WholeModel model) {
            int[] tokens = request.tokens().stream().mapToInt(Integer::intValue).toArray();
            Bounds.requireRange("the number of tokens", tokens.length, 1, model.mostTokens());
            int vocabulary = model.stages().getFirst().stage().config().vocabulary();
            Arrays.stream(tokens).forEach(token -> Bounds.requireRange("a token id", token, 0, vocabulary - 1));
            try (var prefiller = new RemotePrefiller(model.stages())) {
                prefiller.read(tokens, CacheType.of(request.cache()), this::send);
            }
            return tokens.length;
        }

        /** On the worker, which waits here while the link is behind. */
        private void send(PrefillMessage.Block block) {
            try {
                if (!room.tryAcquire(TIMEOUT.toSeconds(), TimeUnit.SECONDS) || closed) {
                    throw new CancellationException("the asker takes nothing more");
                }
            } catch (InterruptedException ended) {
                Thread.currentThread().interrupt();
                throw new CancellationException("the process stops");
            }
            Frame frame = block.toFrame();
            context.runOnContext(_ -> stream.send(frame).onComplete(_ -> room.release()));
        }

        private void refuse(Throwable why) {
            stream.refuse(
                    ErrorCode.UNSUPPORTED,
                    Bounds.abridge(String.valueOf(why.getMessage()), Frame.MAX_MESSAGE_CHARACTERS));
        }
    }
}
