package shoal.verticles.coordinator;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.InvocationHandler;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.pipeline.Scheduler;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.Slice;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.Peers;
import shoal.verticles.trace.Tracer;

/**
 * The process around a {@link Served}, with nodes that take every task and sample token 7 whenever {@link #answer} is called. All but
 * {@link #on} is for the event loop.
 */
final class ScriptedStages implements Served.Wires, AutoCloseable {
    static final long PIPELINE = 5;

    final Vertx vertx = Vertx.vertx();
    final Context context = vertx.getOrCreateContext();
    final Model model;
    final List<Command.ExecuteTask> tasks = new ArrayList<>();

    /** Gets an entry whenever the nodes are asked about a prefix. */
    final BlockingQueue<String> prefixQuestions = new LinkedBlockingQueue<>();

    final Set<Contact> closed = new HashSet<>();
    Future<?> joins = Future.succeededFuture();
    String order = "cpu";
    Consumer<Frame> onSend = _ -> {};
    private final ArrayDeque<BatchHead> unanswered = new ArrayDeque<>();

    ScriptedStages(Path folder) throws IOException {
        Path file = folder.resolve("stories.gguf");
        try (InputStream in = ScriptedStages.class.getResourceAsStream("/models/stories-q8_0.gguf")) {
            Files.copy(in, file);
        }
        model = Model.cut(file, "stories.gguf", Hash256.ZERO, new InfoHash(Hash256.ZERO), 2, ModelPreset.NONE);
    }

    static Contact node(int number) {
        return new Contact(
                new NodeId(Hash256.sha256(new byte[] {(byte) number})), List.of(new Endpoint("127.0.0.1", 1)));
    }

    Pipeline pipeline(int epoch, int first, int last) {
        List<ModelManifest.Shard> shards = model.manifest().shards();
        return new Pipeline(
                new Epoch(epoch),
                List.of(
                        new Pipeline.Hop(shards.getFirst(), node(first), "cpu", Set.of(ActivationType.F32)),
                        new Pipeline.Hop(shards.getLast(), node(last), "cpu", Set.of(ActivationType.F32))));
    }

    /** One that runs on nodes 1 and 2. */
    Served served() {
        Pipeline first = pipeline(1, 1, 2);
        var served = new Served(
                vertx,
                this,
                PIPELINE,
                model,
                first,
                new Scheduler.Settings(1, 8, 8, 4, Duration.ofHours(1)),
                (_, _, _) -> {});
        served.move(first);
        return served;
    }

    /** Answers all work, and what follows from it. */
    void answer(Served served) {
        answer(served, served.pipeline().hops().getLast().node());
    }

    void answer(Served served, Contact sender) {
        for (BatchHead head = unanswered.poll(); head != null; head = unanswered.poll()) {
            List<Frame.SampledToken> tokens = head.slices().stream()
                    .filter(Slice::sample)
                    .map(slice ->
                            new Frame.SampledToken(slice.session(), slice.end(), 7, 0, List.of(), SamplingState.START))
                    .toList();
            served.hear(
                    sender.id(), new Frame.TokensSampled(PIPELINE, head.epoch(), head.number(), List.of(1, 1), tokens));
        }
    }

    <T> T on(Callable<T> task) throws Exception {
        var done = new CompletableFuture<T>();
        context.runOnContext(_ -> {
            try {
                done.complete(task.call());
            } catch (Throwable failure) {
                done.completeExceptionally(failure);
            }
        });
        return done.get(60, TimeUnit.SECONDS);
    }

    void run(Runnable task) throws Exception {
        on(Executors.callable(task));
    }

    static <T> T playing(Class<T> type, InvocationHandler script) {
        return type.cast(
                java.lang.reflect.Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, script));
    }

    @Override
    public Future<FrameStream> wayTo(Pipeline.Hop hop) {
        return Future.succeededFuture(playing(FrameStream.class, (_, _, arguments) -> {
            onSend.accept((Frame) arguments[0]);
            if (arguments[0] instanceof Frame.TokenBatch batch) {
                unanswered.add(batch.head());
            }
            return Future.succeededFuture();
        }));
    }

    @Override
    public Future<Result.TaskAccepted> ask(Pipeline.Hop hop, Command.ExecuteTask task) {
        tasks.add(task);
        if (task.close()) {
            closed.add(hop.node());
        }
        return Future.succeededFuture(new Result.TaskAccepted(
                PIPELINE, task.stage(), true, 1000, true, order, 0, Result.HeldCopies.NONE, 512, 0, false, true));
    }

    @Override
    public KeptPrefixes prefixes(long pipeline, Model of, Scheduler scheduler, Consumer<Scheduler.Input> feed) {
        Peers peers = playing(Peers.class, (_, method, _) -> {
            if (method.getName().equals("vertx")) {
                return vertx;
            }
            prefixQuestions.add(method.getName());
            return Future.succeededFuture(List.of());
        });
        Profile profile = new ProfileReader().set("prefix.minTokens=64").read();
        return new KeptPrefixes(peers, profile, pipeline, Hash256.ZERO, scheduler, feed);
    }

    @Override
    public Future<?> joined(long number, Pipeline now) {
        return joins;
    }

    @Override
    public Contact self() {
        return node(0);
    }

    @Override
    public IntFunction<ActivationType> activations(Model of) {
        return _ -> ActivationType.F32;
    }

    @Override
    public @Nullable DraftModel draft() {
        return null;
    }

    @Override
    public Tracer tracer() {
        return Tracer.OFF;
    }

    @Override
    public boolean trusts(NodeId node) {
        return true;
    }

    @Override
    public boolean isBarred(NodeId node) {
        return false;
    }

    @Override
    public boolean mayHaveInexactHelpers(Pipeline through) {
        return false;
    }

    @Override
    public int term() {
        return 1;
    }

    @Override
    public void outranked(int by) {}

    @Override
    public void slow(NodeId node) {}

    @Override
    public void placed(Served served, String inOrder) {}

    @Override
    public void close() {
        vertx.close().await();
    }
}
