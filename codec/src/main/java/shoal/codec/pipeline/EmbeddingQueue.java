package shoal.codec.pipeline;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.Machine;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.TextBatchHead;

/**
 * Decides which texts go through the stages of an embedding model, and when. Users take turns batch by batch, and so do the requests of each. Stages keep nothing
 * of a finished text, so after a loss the texts that have no vector yet are simply sent again.
 */
public final class EmbeddingQueue implements Machine<EmbeddingQueue.Input, EmbeddingQueue.Effect> {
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
        record Submit(long request, List<int[]> texts, String user) implements Input {
            public Submit(long request, List<int[]> texts) {
                this(request, texts, "");
            }
        }

        record Cancel(long request) implements Input {}

        record Ready(Epoch epoch, int stages) implements Input {}

        record Lost(String message) implements Input {}

        /** The stages, or the work on the next ones, have made progress. */
        record Advanced() implements Input {}

        record Done(Frame.Embedded result) implements Input {}

        record Failed(Frame.EmbedFailed failure) implements Input {}

        record Tick() implements Input {}
    }

    /** An action for the driver. Each request ends with one Finish or one Fail. */
    public sealed interface Effect {
        /** To the first stage. */
        record Send(Frame.Embed batch) implements Effect {}

        record Finish(long request, List<float[]> vectors) implements Effect {}

        record Fail(long request, ErrorCode code, String message) implements Effect {}
    }

    private static final class Request {
        final long id;
        final String user;
        final List<int[]> texts;
        final List<float[]> vectors = new ArrayList<>();
        final long submittedNanos;
        int nextText;
        int nextPosition;
        int lostAttempts;

        Request(Input.Submit submitted, long nowNanos) {
            id = submitted.request();
            user = submitted.user();
            texts = submitted.texts();
            submittedNanos = nowNanos;
        }
    }

    private record Sent(Request request, int firstText, TextBatchHead head) {}

    private final long pipeline;
    private final Settings settings;

    /** In the order of their next turns. */
    private final SequencedMap<Long, Request> requests = new LinkedHashMap<>();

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
            case Input.Done(Frame.Embedded result) ->
                answered(result.epoch(), result.batch(), nowNanos).ifPresent(sent -> collect(sent, result.vectors()));
            case Input.Failed(Frame.EmbedFailed failure) ->
                answered(failure.epoch(), failure.batch(), nowNanos)
                        .ifPresent(sent -> fail(sent.request.id, failure.code(), failure.message()));
            case Input.Advanced() -> changedNanos = nowNanos;
            case Input.Tick() -> expire(nowNanos);
        }
        fill(nowNanos);
        return List.copyOf(effects);
    }

    @Override
    public long deadlineNanos() {
        return requests.values().stream().mapToLong(this::deadline).min().orElse(Long.MAX_VALUE);
    }

    private long deadline(Request request) {
        return stages == null
                ? Math.max(changedNanos, request.submittedNanos)
                        + settings.stall().toNanos()
                : changedNanos + SILENCE.toNanos();
    }

    private void submit(Input.Submit submitted, long nowNanos) {
        boolean isOnly = requests.values().stream().noneMatch(each -> each.user.equals(submitted.user()));
        if (requests.size() >= settings.maxRequests() + (isOnly ? Scheduler.RESERVE : 0)) {
            effects.add(new Effect.Fail(
                    submitted.request(),
                    ErrorCode.BUSY,
                    requests.size() + " requests wait already; ask again later, or raise coordinator.queue"));
        } else if (isOnly) {
            requests.putFirst(submitted.request(), new Request(submitted, nowNanos));
        } else {
            requests.put(submitted.request(), new Request(submitted, nowNanos));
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
        for (Request request : List.copyOf(requests.values())) {
            boolean interrupted = request.nextText > request.vectors.size() || request.nextPosition > 0;
            request.nextText = request.vectors.size();
            request.nextPosition = 0;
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
        for (Request request : List.copyOf(requests.values())) {
            if (nowNanos >= deadline(request)) {
                fail(request.id, ErrorCode.LOST, message);
                underWay.clear();
            }
        }
    }

    private Optional<Sent> answered(Epoch epoch, int batch, long nowNanos) {
        Sent sent = stages != null && stages.epoch().equals(epoch) ? underWay.remove(batch) : null;
        if (sent != null) {
            changedNanos = nowNanos;
        }
        return Optional.ofNullable(sent);
    }

    private void collect(Sent sent, ByteBuffer vectors) {
        Request request = sent.request;
        if (sent.head.more() || !requests.containsKey(request.id)) {
            return;
        }
        if (vectors.remaining() != sent.head.lengths().size() * settings.width() * Float.BYTES
                || sent.firstText != request.vectors.size()) {
            fail(
                    request.id,
                    ErrorCode.INTERNAL,
                    "the last stage's vectors do not fit the texts; check the logs of the nodes");
            return;
        }
        var values = vectors.duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer();
        while (values.hasRemaining()) {
            float[] vector = new float[settings.width()];
            values.get(vector);
            request.vectors.add(vector);
        }
        request.lostAttempts = 0;
        if (request.vectors.size() == request.texts.size()) {
            requests.remove(request.id);
            effects.add(new Effect.Finish(request.id, request.vectors));
        }
    }

    private void fail(long request, ErrorCode code, String message) {
        if (requests.remove(request) != null) {
            effects.add(new Effect.Fail(request, code, message));
        }
    }

    /** One batch more than there are stages hides the round trip to the coordinator. */
    private void fill(long nowNanos) {
        Input.Ready ready = stages;
        while (ready != null && underWay.size() <= ready.stages()) {
            Request request = nextTurn();
            if (request == null) {
                return;
            }
            List.copyOf(requests.values()).stream()
                    .filter(each -> each.user.equals(request.user))
                    .forEach(each -> requests.putLast(each.id, each));
            requests.putLast(request.id, request);
            changedNanos = nowNanos;
            send(request, ready.epoch());
        }
    }

    /** A stage holds the keys and values of one unfinished text, so a second long text waits for the first. */
    private @Nullable Request nextTurn() {
        boolean occupied = requests.values().stream().anyMatch(request -> request.nextPosition > 0);
        return requests.values().stream()
                .filter(request -> request.nextText < request.texts.size())
                .filter(request -> !occupied || request.nextPosition > 0 || !needsParts(request))
                .findFirst()
                .orElse(null);
    }

    private boolean needsParts(Request request) {
        return settings.inParts() && request.texts.get(request.nextText).length > BATCH_TOKENS;
    }

    private void send(Request request, Epoch epoch) {
        int firstText = request.nextText;
        int position = request.nextPosition;
        List<int[]> texts = needsParts(request) ? List.of(takePart(request)) : takeTexts(request);
        List<Integer> lengths = texts.stream().map(text -> text.length).toList();
        var head = new TextBatchHead(pipeline, epoch, nextNumber++, 0, lengths, position, request.nextPosition > 0);
        ByteBuffer ids = ByteBuffer.allocate(head.tokenCount() * Integer.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        texts.forEach(ids.asIntBuffer()::put);
        underWay.put(head.number(), new Sent(request, firstText, head));
        effects.add(new Effect.Send(new Frame.Embed(head, ids)));
    }

    private static int[] takePart(Request request) {
        int[] text = request.texts.get(request.nextText);
        int[] part = Arrays.copyOfRange(
                text, request.nextPosition, Math.min(text.length, request.nextPosition + BATCH_TOKENS));
        request.nextPosition += part.length;
        if (request.nextPosition == text.length) {
            request.nextPosition = 0;
            request.nextText++;
        }
        return part;
    }

    private static List<int[]> takeTexts(Request request) {
        List<int[]> taken = new ArrayList<>();
        int tokens = 0;
        while (request.nextText < request.texts.size() && taken.size() < TextBatchHead.MAX_TEXTS) {
            int[] text = request.texts.get(request.nextText);
            tokens += text.length;
            if (tokens > BATCH_TOKENS && !taken.isEmpty()) {
                break;
            }
            taken.add(text);
            request.nextText++;
        }
        return taken;
    }
}
