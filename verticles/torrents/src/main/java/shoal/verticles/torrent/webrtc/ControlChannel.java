package shoal.verticles.torrent.webrtc;

import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.verticles.torrent.spi.SharedFile;
import shoal.verticles.torrent.spi.Swarm;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * The messages that Shoal's own peers exchange beside the classic wire, as listed in docs/embed/BROWSER.md. This process only
 * uploads here, and downloads on the wire.
 */
final class ControlChannel {
    private static final int CONTROL_ID = 100;
    private static final int BULK_ID = 101;

    private final Rtc.Channel control;
    private final CreditedChannel bulk;
    private final Swarm swarm;
    private final Tabs tabs;
    private final Consumer<String> end;
    private final TabGenerations generations;
    private final TabPrefill prefill;
    private @Nullable BulkUploads uploads;
    private String taker = "";
    private boolean isTab;
    private boolean isClosed;
    private boolean hasHeard;

    ControlChannel(Rtc.Connection connection, Swarm swarm, Tabs tabs, Consumer<String> end) {
        control = connection.agreed("control", CONTROL_ID, false);
        bulk = new CreditedChannel(connection.agreed("bulk", BULK_ID, true));
        this.swarm = swarm;
        this.tabs = tabs;
        this.end = end;
        generations = new TabGenerations(tabs.offer(), swarm.name(), this::say);
        prefill = new TabPrefill(tabs.offer(), this::piecesRoot, this::say, bulk);
    }

    private @Nullable Hash256 piecesRoot() {
        SharedFile file = swarm.file();
        return file == null ? null : file.metainfo().piecesRoot();
    }

    void start(String peer) {
        taker = peer;
        ObjectNode hello = Json.message("hello").put("kind", "node");
        generations.models().forEach(hello.putArray("models")::add);
        say(hello);
        tick();
        bulk.onMessage(_ -> {});
        control.onMessage(this::receive);
    }

    /** Whether the other end is a tab, which pings. */
    boolean isTab() {
        return isTab;
    }

    /** Whether a message has come since the last call. */
    boolean hasHeard() {
        boolean heard = hasHeard;
        hasHeard = false;
        return heard;
    }

    void tick() {
        if (uploads != null) {
            uploads.tellNews();
            return;
        }
        SharedFile file = swarm.file();
        if (file != null && BulkUploads.canServe(file)) {
            uploads = new BulkUploads(file, taker, bulk, this::say, end, tabs.readBytes());
        }
    }

    void close(String reason) {
        say(Json.message("bye").put("reason", reason));
        isClosed = true;
        generations.close();
        prefill.close();
        if (uploads != null) {
            uploads.close();
        }
        bulk.allow(Long.MAX_VALUE); // The channel fails what waits, and so its senders free their buffers.
    }

    private Future<Void> say(JsonNode message) {
        return isClosed ? Future.succeededFuture() : control.send(Json.bytes(message));
    }

    private void receive(ByteBuffer bytes) {
        if (isClosed) {
            return;
        }
        hasHeard = true;
        int size = bytes.remaining();
        try {
            handle(Json.parse(StandardCharsets.UTF_8.decode(bytes).toString()), size);
        } catch (MalformedException violation) {
            end.accept(String.valueOf(violation.getMessage()));
        } catch (RuntimeException fault) {
            tabs.log.fault(taker, fault);
            end.accept("it was dropped after a fault");
        }
    }

    private void handle(JsonNode message, int size) {
        switch (message.path("type").stringValue("")) {
            case "hello" -> isTab = message.path("kind").stringValue("").equals("tab");
            case "ping" -> say(Json.message("pong").put("id", message.path("id").asLong(0)));
            case "want" -> uploads().want(message);
            case "credit" -> bulk.allow(message.path("bytes").asLong(Long.MAX_VALUE));
            case "cancel" -> uploads().cancel(message);
            case "inference_request" -> generations.request(message, size);
            case "inference_prefill" -> prefill.begin(message);
            case "inference_probe", "inference_read" -> prefill.goOn(message);
            case "inference_cancel" -> {
                generations.cancel(message);
                prefill.cancel(message);
            }
            case "bye" -> end.accept("it said goodbye (" + Json.quoted(message.path("reason")) + ")");
            default -> {} // Later versions may send further message types.
        }
    }

    private BulkUploads uploads() {
        if (uploads == null) {
            throw new MalformedException("it asks for pieces that were not offered");
        }
        return uploads;
    }
}
