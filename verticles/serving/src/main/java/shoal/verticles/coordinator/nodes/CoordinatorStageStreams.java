package shoal.verticles.coordinator.nodes;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FromStage;
import shoal.codec.wire.StreamKind;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Pipeline;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerNetwork;

/** The streams between a coordinator and its stages. One event loop. */
public final class CoordinatorStageStreams {
    private static final Logger LOG = LoggerFactory.getLogger(CoordinatorStageStreams.class);
    /** A node takes its task behind what it is computing. The coordinator gives up much sooner on one that makes no progress. */
    private static final Duration ASK_TIMEOUT = Duration.ofHours(2);

    /** Each machine may have a replica with its sections, and the stages of earlier pipelines may still be heard. */
    private static final int REMEMBERED_PIPELINES = 1024;
    /** Names no pipeline. A barrier goes both ways, so a stream to the own node begins with this, which only a stage takes. */
    private static final Frame TO_A_STAGE = new BatchFrame.Release(0, 0, List.of(0L));

    private final CopyOnWriteArrayList<Long> pipelines = new CopyOnWriteArrayList<>();
    private final PeerNetwork endpoint;
    private final NodeCommandClient commands;
    private final CoordinatorDriver driver;
    private final Map<NodeId, Future<FrameStream>> streams = new HashMap<>();

    public CoordinatorStageStreams(PeerNetwork endpoint, NodeCommandClient commands, CoordinatorDriver driver) {
        this.endpoint = endpoint;
        this.commands = commands;
        this.driver = driver;
        endpoint.onStream(
                StreamKind.STAGE,
                first -> first instanceof FromStage result && pipelines.contains(result.pipeline()),
                stream -> stream.onFrame(frame -> {
                    if (frame instanceof FromStage result) {
                        driver.feedNow(new EngineInput.Heard(stream.peer().id(), result));
                    } else {
                        stream.refuse(ErrorCode.UNSUPPORTED, "a coordinator takes sampled tokens, not " + frame.type());
                    }
                }));
        endpoint.onPeerLost(peer -> {
            streams.remove(peer.id());
            driver.feed(new EngineInput.Disconnected(peer.id(), peer + " is gone"));
        });
    }

    /** @param prepare runs once all stages have their tasks; no work is sent before it completes */
    public void join(EngineEffect.Join wish, Supplier<Future<?>> prepare) {
        Pipeline pipeline = wish.pipeline();
        pipelines.remove((Long) wish.engine());
        pipelines.add(wish.engine());
        if (pipelines.size() > REMEMBERED_PIPELINES) {
            pipelines.removeFirst();
        }
        List<Future<Result.TaskAccepted>> tasks = wish.tasks().stream()
                .map(task -> ask(pipeline.node(task.stage()), task))
                .toList();
        List<Future<FrameStream>> opening =
                pipeline.hops().stream().map(hop -> open(hop.node())).toList();
        Future.all(tasks)
                .compose(_ -> prepare.get())
                .compose(_ -> Future.all(opening))
                .onComplete((_, failure) -> driver.feed(
                        failure == null
                                ? new EngineInput.Joined(
                                        wish.engine(),
                                        pipeline.epoch(),
                                        tasks.stream().map(Future::result).toList())
                                : new EngineInput.Unreachable(
                                        wish.engine(), pipeline.epoch(), String.valueOf(failure.getMessage()))));
    }

    public void stop() {
        List.copyOf(streams.values()).forEach(opening -> opening.onSuccess(FrameStream::reset));
    }

    public void close(EngineEffect.CloseStage wish) {
        ask(wish.node(), wish.task())
                .onFailure(failure -> LOG.debug("a stage was not closed: {}", failure.getMessage()));
    }

    private Future<Result.TaskAccepted> ask(NodeId node, Command.ExecuteTask task) {
        return commands.ask(node, task, Result.TaskAccepted.class, ASK_TIMEOUT);
    }

    private Future<FrameStream> open(Contact node) {
        Future<FrameStream> known = streams.get(node.id());
        if (known != null && !known.failed()) {
            return known;
        }
        Future<FrameStream> opened = endpoint.connect(node)
                .compose(peer -> peer.open(StreamKind.STAGE))
                .compose(stream -> node.id().equals(endpoint.nodeId())
                        ? stream.send(TO_A_STAGE).map(stream)
                        : Future.succeededFuture(stream));
        streams.put(node.id(), opened);
        return opened.onSuccess(stream -> stream.onClose(() -> streams.remove(node.id(), opened)));
    }

    public void send(EngineEffect.Send wish) {
        FrameStream stream = to(wish.node());
        (stream == null
                        ? Future.failedFuture(
                                "the stream to node " + wish.node().toShortHex() + " is closed")
                        : stream.send(wish.frame()))
                .onFailure(failure -> driver.feed(new EngineInput.Unreachable(
                        wish.engine(), wish.epoch(), String.valueOf(failure.getMessage()))));
    }

    /** Sends a frame on which no request depends, if the node's version takes it. */
    public void offer(NodeId node, Frame frame) {
        FrameStream stream = to(node);
        if (stream != null) {
            stream.send(frame);
        }
    }

    /** The same to each node that is or was a stage. */
    public void offerToAll(Frame frame) {
        List.copyOf(streams.keySet()).forEach(node -> offer(node, frame));
    }

    private @Nullable FrameStream to(NodeId node) {
        Future<FrameStream> known = streams.get(node);
        return known == null ? null : known.result();
    }
}
