package shoal.verticles.torrent.webrtc;

import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Frame;
import shoal.core.prefix.PrefillMessage;
import shoal.verticles.peer.FrameStream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Translates between one tab's channels and a node that prefills its prompt, for one prompt at a time
 * (docs/embed/BROWSER.md).
 */
final class TabPrefill {
    private static final int MAX_ID_LENGTH = 64;
    private static final int MAX_TYPE_LENGTH = 8;

    /** In base64 a piece stays within the size at which channels are fastest. */
    private static final int TEXT_PIECE_BYTES = 45 << 10;

    /** In place of a shard's index, this begins a piece on the bulk channel. */
    private static final int STATE = -1;

    /** The node is paused while so many pieces wait for the channel. */
    private static final int MOST_UNSENT = 64;

    private final TabGenerations.@Nullable Offer offer;
    private final Supplier<@Nullable Hash256> model;
    private final Channel say;
    private final Rtc.Channel bulk;
    private @Nullable Request running;

    /** Of all requests, so that a tab that cancels and asks anew without reading cannot fill the memory. */
    private int unsent;

    /** Sends a message to the tab. The future completes when the channel has taken it. */
    interface Channel {
        Future<Void> send(JsonNode message);
    }

    /** @param model the pieces root of the swarm's file, or null while that is unknown */
    TabPrefill(TabGenerations.@Nullable Offer offer, Supplier<@Nullable Hash256> model, Channel say, Rtc.Channel bulk) {
        this.bulk = bulk;
        this.offer = offer;
        this.model = model;
        this.say = say;
    }

    /** @throws MalformedException if the message has no id to answer under */
    void begin(JsonNode message) {
        String id = message.path("requestId").stringValue("");
        if (id.isEmpty() || id.length() > MAX_ID_LENGTH) {
            throw new MalformedException("requestId must have 1 to " + MAX_ID_LENGTH + " characters");
        }
        Hash256 root = model.get();
        if (offer == null || root == null) {
            refuse(id, "it does not compute for tabs; its operator can set webrtc.generate");
        } else if (unsent > 2 * MOST_UNSENT || !offer.places().take(this)) {
            refuse(id, "it is busy");
        } else {
            running = new Request(id, offer.generator().reader(root));
            running.start(root);
        }
    }

    /** Passes on a probe's size or the tokens. @throws MalformedException if they are out of bounds */
    void goOn(JsonNode message) {
        Request request = running;
        if (request == null || !request.isMeant(message)) {
            return;
        }
        request.isOnBulk = message.path("bulk").booleanValue(false);
        if (!message.has("tokens")) {
            request.send(
                    new PrefillMessage.AskProbe(Json.integer(message, "bytes", 1, PrefillMessage.MAX_PROBE_BYTES)));
            return;
        }
        List<Integer> tokens = message.path("tokens")
                .valueStream()
                .map(token -> token.isInt() ? token.intValue() : -1)
                .toList();
        String type = message.path("cacheType").stringValue("f16");
        if (tokens.isEmpty() || tokens.stream().anyMatch(token -> token < 0) || type.length() > MAX_TYPE_LENGTH) {
            request.fail("tokens must be a list of token ids, and cacheType one of f32, f16 and q8_0");
        } else {
            request.send(new PrefillMessage.Read(type, tokens));
        }
    }

    void cancel(JsonNode message) {
        if (running != null && running.isMeant(message)) {
            close();
        }
    }

    void close() {
        Request request = running;
        running = null;
        if (request != null) {
            Objects.requireNonNull(offer).places().release(this);
            request.node.onSuccess(FrameStream::reset);
        }
    }

    private void refuse(String id, @Nullable String reason) {
        say.send(Json.message("inference_error")
                .put("requestId", id)
                .put("message", Objects.requireNonNullElse(reason, "it failed")));
    }

    private final class Request {
        private final String id;
        private final Future<FrameStream> node;
        private boolean isOnBulk;

        Request(String id, Future<FrameStream> node) {
            this.id = id;
            this.node = node;
        }

        void start(Hash256 root) {
            node.onFailure(failure -> fail(failure.getMessage()))
                    .onSuccess(stream -> stream.onClose(() -> fail("the node that reads is gone"))
                            .onFrame(this::hear));
            node.onSuccess(stream -> stream.send(new PrefillMessage.Ask(root, true).toFrame()));
        }

        boolean isMeant(JsonNode message) {
            return id.equals(message.path("requestId").stringValue(""));
        }

        /** A tab may send only after an offer, and the node ends a stream that sends too much. */
        void send(PrefillMessage message) {
            if (node.succeeded() && !node.result().isFull()) {
                node.result().send(message.toFrame());
            }
        }

        void fail(@Nullable String reason) {
            if (running == this) {
                refuse(id, reason);
                close();
            }
        }

        private void hear(Frame frame) {
            if (frame instanceof ConnectionFrame.Refused refusal) {
                fail(refusal.message());
                return;
            }
            switch (PrefillMessage.of(frame)) {
                case PrefillMessage.Offer made ->
                    say.send(message("inference_offer")
                            .put("order", made.kind().order())
                            .put("cacheType", made.kind().cache())
                            .put("msPerToken", made.nanosPerToken() / 1e6)
                            .put("maxTokens", made.mostTokens()));
                case PrefillMessage.Probe probe ->
                    inPieces(
                            ByteBuffer.allocate(probe.bytes()),
                            0,
                            message("inference_state").put("size", probe.bytes()));
                case PrefillMessage.Block block ->
                    inPieces(
                            block.bytes(),
                            block.offset(),
                            message("inference_state")
                                    .put("layer", block.layer())
                                    .put("part", block.part())
                                    .put("snapshot", block.snapshot())
                                    .put("first", block.first())
                                    .put("end", block.end())
                                    .put("size", block.size()));
                case PrefillMessage.End _ -> {
                    tell(message("inference_state").put("finished", true), ByteBuffer.allocate(0));
                    close();
                }
                case PrefillMessage.Ask _, PrefillMessage.AskProbe _, PrefillMessage.Read _ ->
                    fail("the node answers out of turn");
            }
        }

        private ObjectNode message(String type) {
            return Json.message(type).put("requestId", id);
        }

        private void inPieces(ByteBuffer bytes, long offset, ObjectNode head) {
            ByteBuffer own = bytes.slice();
            int step = isOnBulk ? Rtc.CHUNK : TEXT_PIECE_BYTES;
            for (int at = 0; at < own.limit(); at += step) {
                tell(head.deepCopy().put("offset", offset + at), own.slice(at, Math.min(step, own.limit() - at)));
            }
        }

        private void tell(ObjectNode head, ByteBuffer piece) {
            if (++unsent >= MOST_UNSENT) {
                node.result().pause();
            }
            send(head, piece).onComplete(_ -> {
                if (--unsent == MOST_UNSENT / 2 && running != null) {
                    running.node.onSuccess(FrameStream::resume);
                }
            });
        }

        private Future<Void> send(ObjectNode head, ByteBuffer piece) {
            if (!isOnBulk) {
                return say.send(head.put("data", Base64.getEncoder().encodeToString(Frame.copy(piece))));
            }
            ByteBuffer json = Json.bytes(head);
            return bulk.send(
                    ByteBuffer.allocate(2 * Integer.BYTES)
                            .putInt(STATE)
                            .putInt(json.remaining())
                            .flip(),
                    json,
                    piece);
        }
    }
}
