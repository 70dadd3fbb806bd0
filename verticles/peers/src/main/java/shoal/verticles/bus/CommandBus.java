package shoal.verticles.bus;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.ThreadingModel;
import io.vertx.core.Vertx;
import io.vertx.core.eventbus.DeliveryOptions;
import io.vertx.core.eventbus.Message;
import io.vertx.core.eventbus.MessageConsumer;
import io.vertx.core.eventbus.ReplyException;
import io.vertx.core.eventbus.ReplyFailure;
import io.vertx.core.internal.ContextInternal;
import io.vertx.core.internal.VertxInternal;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Envelope;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.MembershipFrame;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.LifecycleInput;
import shoal.verticles.order.Order;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;

/** The event bus as Shoal uses it: bounded JSON text between machines, records within one. */
public final class CommandBus {
    private static final Logger LOG = LoggerFactory.getLogger(CommandBus.class);

    /** What leaves the process by bus is small; prompts and token lists go by QUIC. */
    public static final int MAX_ENVELOPE_BYTES = MembershipFrame.Envelope.MAX_BYTES;

    private static final int FAILED = 1;
    private static final String COORDINATOR = "coordinator";

    private final Vertx vertx;
    private final Shared shared;
    private final int coordinator;

    /** What all views of one process's bus have in common. */
    private static final class Shared {
        volatile @Nullable QuicCommandTransport streams;
        volatile @Nullable BusBridge bridge;
        volatile List<Integer> coordinators = List.of(0);
    }

    public CommandBus(Vertx vertx) {
        this(vertx, new Shared(), 0);
    }

    private CommandBus(Vertx vertx, Shared shared, int coordinator) {
        this.vertx = vertx;
        this.shared = shared;
        this.coordinator = coordinator;
    }

    /** Once for each Vertx, before the first message. */
    public static CommandBus install(Vertx vertx) {
        vertx.eventBus().registerCodec(new InProcessCodec());
        return new CommandBus(vertx);
    }

    /** The same bus, on which a coordinator's addresses are those of this one. A machine has one for each model, and this view the first. */
    public CommandBus ofCoordinator(int index) {
        return new CommandBus(vertx, shared, index);
    }

    /** The index of the coordinator that this view is of. */
    public int coordinator() {
        return coordinator;
    }

    /** Says which coordinators run in this process from now on. Until then the first counts as running. */
    public void listCoordinators(List<Integer> indexes) {
        shared.coordinators = List.copyOf(indexes);
    }

    /** A view for each coordinator that runs in this process. */
    public List<CommandBus> coordinators() {
        return shared.coordinators.stream().map(this::ofCoordinator).toList();
    }

    /**
     * When a verticle is undeployed, Vert.x stops taking its replies but leaves their timers, which hold the verticle until they fire. So
     * the reply is taken outside the deployment, and on the same event loop, where it keeps its place among the asker's messages.
     */
    private <A> Future<Message<A>> exchange(String address, Object question, DeliveryOptions options) {
        var asker = (ContextInternal) vertx.getOrCreateContext();
        if (!asker.isDeployment() || asker.closeFuture().isClosed()) {
            return vertx.eventBus().request(address, question, options);
        }
        Promise<Message<A>> reply = asker.promise();
        ContextInternal outside = asker.owner()
                .contextBuilder()
                .withThreadingModel(ThreadingModel.EVENT_LOOP)
                .withEventLoop(asker.nettyEventLoop())
                .build();
        ContextInternal before = outside.beginDispatch();
        try {
            vertx.eventBus().<A>request(address, question, options).onComplete(result -> {
                if (!asker.closeFuture().isClosed()) {
                    reply.handle(result);
                }
            });
        } finally {
            outside.endDispatch(before);
        }
        return reply.future();
    }

    // ------------------------------------------------------------------------------------- between machines

    void carryBy(QuicCommandTransport carrier) {
        shared.streams = carrier;
    }

    void bridgeBy(BusBridge bridge) {
        shared.bridge = bridge;
    }

    /**
     * Sends an envelope to a node, by QUIC where the bus does not reach it; completes with the envelope that it answers. It fails if no
     * answer comes in time.
     */
    public Future<String> request(NodeId to, String envelope, Duration timeout) {
        requireSmall(envelope);
        QuicCommandTransport carrier = shared.streams;
        if (carrier != null && carrier.carries(to)) {
            return carrier.request(to, envelope, timeout);
        }
        return requestByBus(to, envelope, timeout).onFailure(failure -> {
            if (carrier != null
                    && failure instanceof ReplyException reply
                    && reply.failureType() != ReplyFailure.RECIPIENT_FAILURE) {
                carrier.doubtBus(to);
            }
        });
    }

    private Future<String> requestByBus(NodeId to, String envelope, Duration timeout) {
        if (shared.bridge instanceof BusBridge bridge && bridge.carries(to)) {
            return bridge.request(to, envelope, timeout);
        }
        return this.<String>exchange(
                        BusAddresses.node(to), envelope, new DeliveryOptions().setSendTimeout(timeout.toMillis()))
                .map(message -> {
                    requireSmall(message.body());
                    return message.body();
                });
    }

    /** Answers the envelopes that are meant for a node. */
    public Future<Void> answer(NodeId self, Function<String, Future<String>> handler) {
        return vertx.eventBus()
                .<String>consumer(
                        BusAddresses.node(self),
                        message -> handler.apply(message.body())
                                .onSuccess(reply -> {
                                    requireSmall(reply);
                                    message.reply(reply);
                                })
                                .onFailure(failure -> message.fail(FAILED, String.valueOf(failure.getMessage()))))
                .completion();
    }

    /** Tells every process of the cluster, this one included. */
    public void broadcast(NodeId from, Command news) {
        broadcast(EnvelopeCodec.write(new Envelope.Request(UUID.randomUUID().toString(), from.toHex(), null, news)));
    }

    /** Sends an envelope to every process of the cluster, this one included. */
    public void broadcast(String envelope) {
        requireSmall(envelope);
        vertx.eventBus().publish(BusAddresses.BROADCAST, envelope);
        if (shared.bridge instanceof BusBridge bridge) {
            bridge.broadcast(envelope);
        }
        QuicCommandTransport carrier = shared.streams;
        if (carrier != null) {
            carrier.broadcast(envelope);
        }
    }

    /** Hands a request that came by QUIC to the handler of this node's envelopes. The asker bounds the wait. */
    Future<String> requestHere(NodeId self, String envelope) {
        var options = new DeliveryOptions()
                .setLocalOnly(true)
                .setSendTimeout(Duration.ofDays(7).toMillis());
        return this.<String>exchange(BusAddresses.node(self), envelope, options).map(message -> message.body());
    }

    /** Hands a broadcast that came by QUIC to this process's listeners. */
    void publishHere(String envelope) {
        vertx.eventBus().publish(BusAddresses.BROADCAST, envelope, new DeliveryOptions().setLocalOnly(true));
    }

    /** Hears what is broadcast. */
    public Future<Void> onBroadcast(Consumer<String> handler) {
        return vertx.eventBus()
                .<String>consumer(BusAddresses.BROADCAST, message -> handler.accept(message.body()))
                .completion();
    }

    /** Hears the broadcasts of one kind, with their senders. */
    public <C extends Command> void onNews(Class<C> kind, BiConsumer<NodeId, C> handler) {
        onBroadcast(text -> {
            try {
                Envelope.Request said = EnvelopeCodec.readRequest(text);
                if (kind.isInstance(said.command())) {
                    handler.accept(NodeId.parse(said.from()), kind.cast(said.command()));
                }
            } catch (EnvelopeCodec.BadRequestException | MalformedException bad) {
                LOG.debug("a broadcast was passed over: {}", bad.getMessage());
            }
        });
    }

    private static void requireSmall(String envelope) {
        int size = envelope.getBytes(StandardCharsets.UTF_8).length;
        if (size > MAX_ENVELOPE_BYTES) {
            throw new IllegalArgumentException(
                    "an envelope has " + size + " bytes, allowed 0.." + MAX_ENVELOPE_BYTES + "; send bulk by QUIC");
        }
    }

    // --------------------------------------------------------------------------------------- within the process

    /**
     * Waits on a thread that may block. A machine that ends completes none of its futures, so the wait ends with the machine.
     *
     * @throws CancellationException if the machine has ended
     */
    public <T> T await(Future<T> future) {
        if (Context.isOnEventLoopThread()) {
            throw new IllegalStateException("an event loop may not wait");
        }
        CompletableFuture<T> result = future.toCompletionStage().toCompletableFuture();
        while (!result.handle((_, _) -> true)
                .completeOnTimeout(false, 1, TimeUnit.SECONDS)
                .join()) {
            if (((VertxInternal) vertx).closeFuture().isClosed()) {
                throw new CancellationException("this machine has ended");
            }
        }
        try {
            return result.join();
        } catch (CompletionException failure) {
            throw failure.getCause() instanceof RuntimeException cause ? cause : failure;
        }
    }

    /** @param confirmed as in {@link BusAddresses#CLUSTER_STATE} */
    public Future<ClusterState> clusterState(boolean confirmed) {
        return ask(BusAddresses.CLUSTER_STATE, new LifecycleInput.Look(confirmed));
    }

    /** Gives this machine an order of its user. */
    public <R extends Reply> Future<R> give(Order<R> order) {
        return ask(BusAddresses.ORDER, order).map(OrderCodec.<R>replyType(order.getClass())::cast);
    }

    /** Asks the handler of a local address; the answer takes as long as it takes. */
    public <Q, A> Future<A> ask(BusAddresses.Ask<Q, A> address, Q question) {
        var options = new DeliveryOptions()
                .setLocalOnly(true)
                .setCodecName(InProcessCodec.NAME)
                .setSendTimeout(Duration.ofDays(7).toMillis());
        return this.<A>exchange(nameOf(address), question, options)
                .map(message -> message.body())
                .recover(failure -> Future.failedFuture(
                        failure instanceof ReplyException reply && reply.failureType() == ReplyFailure.RECIPIENT_FAILURE
                                ? new LocalFailure(ErrorCode.ofNumber(reply.failureCode()), messageOf(reply))
                                : failure));
    }

    /** Answers at a local address. A failure's code and message become the asker's {@link LocalFailure}. */
    public <Q, A> void answerLocally(BusAddresses.Ask<Q, A> address, Function<Q, Future<? extends A>> handler) {
        Set<Message<Q>> unanswered = ConcurrentHashMap.newKeySet();
        var owner = (ContextInternal) vertx.getOrCreateContext();
        if (owner.isDeployment()) { // Coordinators and stages end before their askers do.
            String ended = address.isOfCoordinator()
                    ? "this coordinator has ended"
                    : "this machine ends, or changes its settings";
            owner.closeFuture()
                    .future()
                    .onComplete(_ -> unanswered.forEach(
                            message -> message.fail(ErrorCode.NOT_READY.number(), ended + ". Ask again.")));
        }
        vertx.eventBus().<Q>localConsumer(nameOf(address), message -> {
            unanswered.add(message);
            Future<? extends A> answer;
            try {
                answer = handler.apply(message.body());
            } catch (RuntimeException | Error failure) { // The asker would otherwise wait for days.
                answer = Future.failedFuture(failure);
            }
            answer.onComplete(_ -> unanswered.remove(message))
                    .onSuccess(value -> message.reply(value, new DeliveryOptions().setCodecName(InProcessCodec.NAME)))
                    .onFailure(failure ->
                            message.fail(CommandException.codeOf(failure).number(), messageOf(failure)));
        });
    }

    private String nameOf(BusAddresses.Ask<?, ?> address) {
        return address.isOfCoordinator() ? address.name() + "." + coordinator : address.name();
    }

    /** Tells every listener at a local address. */
    public <N> void tell(BusAddresses.Topic<N> address, N news) {
        var options = new DeliveryOptions().setLocalOnly(true).setCodecName(InProcessCodec.NAME);
        if (address.isOfCoordinator()) {
            options.addHeader(COORDINATOR, Integer.toString(coordinator));
        }
        vertx.eventBus().publish(address.name(), news, options);
    }

    /** Hears what is told at a local address, until unregistered. */
    public <N> MessageConsumer<?> listen(BusAddresses.Topic<N> address, Consumer<N> handler) {
        return listenToAll(address, (from, news) -> {
            if (from == coordinator) {
                handler.accept(news);
            }
        });
    }

    /** The same from every coordinator, each by its index. */
    public <N> MessageConsumer<?> listenToAll(BusAddresses.Topic<N> address, BiConsumer<Integer, N> handler) {
        return vertx.eventBus()
                .<N>localConsumer(
                        address.name(),
                        message -> handler.accept(
                                address.isOfCoordinator()
                                        ? Integer.parseInt(message.headers().get(COORDINATOR))
                                        : coordinator,
                                message.body()));
    }

    private static String messageOf(Throwable failure) {
        String message = failure.getMessage();
        return message == null ? failure.getClass().getSimpleName() : message;
    }

    /** Another verticle of this process could not do what it was asked; the message is for the reader. */
    public static final class LocalFailure extends CommandException {
        private static final long serialVersionUID = 1L;

        public LocalFailure(ErrorCode code, String message) {
            super(code, message);
        }
    }
}
