package shoal.core.scheduling;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.StateMachine;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.TextBatchHead;

/**
 * Decides which texts go through the stages of an embedding model, and when. Users take turns batch by batch, and so do the requests of each.
 * Short requests of one user share a batch. Stages keep nothing
 * of a finished text, so after a loss the texts that have no vector yet are simply sent again.
 */
public final class EmbeddingQueue implements StateMachine<EmbeddingQueue.Input, EmbeddingQueue.Effect> {
    /** Enough rows for fast matrix products, and few enough that a short request does not wait long. */
    static final int BATCH_TOKENS = 512;

    /** Heartbeats find dead nodes much sooner. This only ends the wait for a batch that vanished. */
    static final Duration SILENCE = Duration.ofMinutes(10);

    /** A text that kills each node it reaches must not circulate for ever. */
    static final int MAX_ATTEMPTS = 8;

    /**
     * @param width values of a vector
     * @param inParts whether a long text may be cut into chunks
     * @param stall how long a request waits for stages that make no progress
     */
    public record Settings(int width, boolean inParts, int maxRequests, Duration stall) {}

    /** What can happen. */
    public sealed interface Input {
        /** @param texts at least one, each of at least one token; unless they are cut into parts, each must fit a frame */
        record Submit(long request, List<int[]> texts, String user) implements Input {}

        record Cancel(long request) implements Input {}

        record Ready(Epoch epoch, int stages) implements Input {}

        record Lost(String message) implements Input {}

        /** The stages, or the work on the next ones, have made progress. */
        record Advanced() implements Input {}

        record Done(EmbeddingFrame.Embedded result) implements Input {}

        record Failed(EmbeddingFrame.EmbedFailed failure) implements Input {}

        record Tick() implements Input {}
    }

    /** An action for the driver. Each request ends with one Finish or one Fail. */
    public sealed interface Effect {
        /** To the first stage. */
        record Send(EmbeddingFrame.Embed batch) implements Effect {}

        record Finish(long request, List<float[]> vectors) implements Effect {}

        record Fail(long request, ErrorCode code, String message) implements Effect {}
    }

    /** @param requests several only if the batch has all texts of each */
    private record Sent(List<EmbeddingRequest> requests, int firstText, TextBatchHead head) {}

    private final long pipeline;
    private final Settings settings;

    /** The oldest comes first. */
    private final SequencedMap<Long, EmbeddingRequest> requests = new LinkedHashMap<>();

    private final EmbeddingRoundRobin turns = new EmbeddingRoundRobin();
    private final Map<Integer, Sent> underWay = new HashMap<>();
    private final List<Effect> effects = new ArrayList<>();
    private Input.@Nullable Ready stages;
    private String lost = "the stages are not ready";
    private long changedNanos = Long.MIN_VALUE;
    private int nextNumber;

    public EmbeddingQueue(long pipeline, Settings settings) {
        this.pipeline = pipeline;
        this.settings = settings;
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        switch (input) {
            case Input.Submit submitted -> submit(submitted, nowNanos);
            case Input.Cancel(long request) -> fail(request, ErrorCode.CANCELLED, "the request was withdrawn");
            case Input.Ready ready -> {
                rewind();
                stages = ready;
            }
            case Input.Lost(String message) -> lose(message, nowNanos);
            case Input.Done(EmbeddingFrame.Embedded result) ->
                answered(result.epoch(), result.batch(), nowNanos).ifPresent(sent -> collect(sent, result.vectors()));
            case Input.Failed(EmbeddingFrame.EmbedFailed failure) ->
                answered(failure.epoch(), failure.batch(), nowNanos).ifPresent(sent -> failed(sent, failure));
            case Input.Advanced() -> changedNanos = nowNanos;
            case Input.Tick() -> expire(nowNanos);
        }
        fill(nowNanos);
        return List.copyOf(effects);
    }

    @Override
    public long deadlineNanos() {
        return requests.isEmpty()
                ? Long.MAX_VALUE
                : deadline(requests.firstEntry().getValue());
    }

    private long deadline(EmbeddingRequest request) {
        return stages == null
                ? Math.max(changedNanos, request.submittedNanos)
                        + settings.stall().toNanos()
                : changedNanos + SILENCE.toNanos();
    }

    private void submit(Input.Submit submitted, long nowNanos) {
        boolean isOnly = !turns.has(submitted.user());
        if (requests.size() >= settings.maxRequests() + (isOnly ? QueueLimits.RESERVE : 0)) {
            effects.add(new Effect.Fail(
                    submitted.request(),
                    ErrorCode.BUSY,
                    requests.size() + " requests wait already; ask again later, or raise coordinator.queue"));
        } else {
            var request = new EmbeddingRequest(submitted, settings.inParts(), nowNanos);
            forget(request.id);
            requests.put(request.id, request);
            turns.add(request);
        }
    }

    private void lose(String message, long nowNanos) {
        if (stages != null) {
            stages = null;
            lost = message;
            changedNanos = nowNanos;
            rewind();
        }
    }

    private void rewind() {
        for (EmbeddingRequest request : List.copyOf(requests.values())) {
            boolean interrupted = request.nextText > request.vectors.size() || request.nextPosition > 0;
            request.rewind();
            turns.update(request);
            if (interrupted && ++request.lostAttempts >= MAX_ATTEMPTS) {
                fail(request.id, ErrorCode.LOST, lost + ". Ask again.");
            }
        }
        underWay.clear();
    }

    private void expire(long nowNanos) {
        String message = stages == null
                ? lost + ", and no machine took over within " + settings.stall().toSeconds() + " s. "
                        + Scheduler.NO_SUCCESSOR
                : "the stages have not answered for " + SILENCE.toMinutes() + " minutes. Ask again.";
        while (!requests.isEmpty() && nowNanos >= deadlineNanos()) {
            fail(requests.firstEntry().getKey(), ErrorCode.LOST, message);
            underWay.clear();
        }
    }

    private Optional<Sent> answered(Epoch epoch, int batch, long nowNanos) {
        Sent sent = stages != null && stages.epoch().equals(epoch) ? underWay.remove(batch) : null;
        if (sent != null) {
            changedNanos = nowNanos;
        }
        return Optional.ofNullable(sent);
    }

    /** Any text of a shared batch may be at fault, so each request gets a try of its own. */
    private void failed(Sent sent, EmbeddingFrame.EmbedFailed failure) {
        for (EmbeddingRequest request : sent.requests) {
            if (sent.requests.size() == 1) {
                fail(request.id, failure.code(), failure.message());
            } else if (requests.containsKey(request.id)) {
                request.isSuspect = true;
                request.rewind();
                turns.update(request);
            }
        }
    }

    private void collect(Sent sent, ByteBuffer vectors) {
        if (sent.head.more()) {
            return;
        }
        if (vectors.remaining() != sent.head.lengths().size() * settings.width() * Float.BYTES
                || sent.firstText != sent.requests.getFirst().vectors.size()) {
            sent.requests.forEach(request -> fail(
                    request.id,
                    ErrorCode.INTERNAL,
                    "the last stage's vectors do not fit the texts; check the logs of the nodes"));
            return;
        }
        var values = vectors.duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer();
        for (EmbeddingRequest request : sent.requests) {
            while (values.hasRemaining() && request.vectors.size() < request.texts.size()) {
                float[] vector = new float[settings.width()];
                values.get(vector);
                request.vectors.add(vector);
            }
            request.lostAttempts = 0;
            if (request.vectors.size() == request.texts.size() && forget(request.id)) {
                effects.add(new Effect.Finish(request.id, request.vectors));
            }
        }
    }

    private void fail(long request, ErrorCode code, String message) {
        if (forget(request)) {
            effects.add(new Effect.Fail(request, code, message));
        }
    }

    private boolean forget(long id) {
        EmbeddingRequest request = requests.remove(id);
        if (request != null) {
            turns.remove(request);
        }
        return request != null;
    }

    /** One batch more than there are stages hides the round trip to the coordinator. */
    private void fill(long nowNanos) {
        Input.Ready ready = stages;
        while (ready != null && underWay.size() <= ready.stages() && turns.next() instanceof EmbeddingRequest request) {
            changedNanos = nowNanos;
            send(request, ready.epoch());
        }
    }

    private void send(EmbeddingRequest first, Epoch epoch) {
        int firstText = first.nextText;
        int position = first.nextPosition;
        boolean shares = first.mayShare(BATCH_TOKENS, TextBatchHead.MAX_TEXTS);
        var batched = new ArrayList<>(List.of(first));
        var texts = new ArrayList<>(turns.take(first));
        long room = BATCH_TOKENS - first.tokens;
        while (shares
                && turns.nextOf(first.user) instanceof EmbeddingRequest next
                && next.mayShare(room, TextBatchHead.MAX_TEXTS - texts.size())) {
            batched.add(next);
            texts.addAll(turns.take(next));
            room -= next.tokens;
        }
        List<Integer> lengths = texts.stream().map(text -> text.length).toList();
        var head = new TextBatchHead(pipeline, epoch, nextNumber++, 0, lengths, position, first.nextPosition > 0);
        ByteBuffer ids = ByteBuffer.allocate(head.tokenCount() * Integer.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        texts.forEach(ids.asIntBuffer()::put);
        underWay.put(head.number(), new Sent(batched, firstText, head));
        effects.add(new Effect.Send(new EmbeddingFrame.Embed(head, ids)));
    }
}
