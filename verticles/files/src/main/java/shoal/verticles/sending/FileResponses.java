package shoal.verticles.sending;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpConnection;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.core.net.SocketAddress;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Hash256;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;

/** Answers requests for a file's bytes. Under an upload limit, responses take turns with the piece server's other requesters. */
public final class FileResponses {
    private static final Logger LOG = LoggerFactory.getLogger(FileResponses.class);
    private static final int PART_BYTES = 256 * 1024;

    private final CommandBus bus;
    private final boolean limited;

    public FileResponses(CommandBus bus, Profile.Upload upload) {
        this.bus = bus;
        limited = upload.bytesPerSecond() > 0 || upload.bytesPerSecondPerPeer() > 0;
    }

    /** The name under which the piece server queues this client. */
    public static String clientOf(HttpConnection connection) {
        SocketAddress address = connection.remoteAddress();
        return "http " + (address == null ? "unknown" : address.hostAddress());
    }

    /**
     * Sends the file, or the range that was asked for.
     *
     * @param locate gives a path at which these bytes lie. If that fails, so does the result, and nothing has been sent
     */
    public Future<?> sendFile(
            HttpServerRequest request, Hash256 piecesRoot, long size, Function<ByteRange, Future<Path>> locate) {
        HttpServerResponse response = request.response();
        String tag = entityTag(piecesRoot);
        if (!meetsPreconditions(request, tag)) {
            return Future.succeededFuture();
        }
        response.putHeader("Content-Type", "application/octet-stream").putHeader("Accept-Ranges", "bytes");
        if (request.method().equals(HttpMethod.HEAD)) { // Only GET has ranges (RFC 9110, section 14.2).
            response.putHeader("Content-Length", String.valueOf(size)).end();
            return Future.succeededFuture();
        }
        String ifRange = request.getHeader("If-Range");
        boolean ranged = ifRange == null || ifRange.equals(tag);
        return switch (ByteRequest.parse(ranged ? request.getHeader("Range") : null, size)) {
            case ByteRequest.Nothing() -> {
                response.setStatusCode(416)
                        .putHeader("Content-Range", "bytes */" + size)
                        .end();
                yield Future.succeededFuture();
            }
            case ByteRequest.Whole() ->
                locate.apply(new ByteRange(0, size)).onSuccess(path -> send(request, path, 0, size));
            case ByteRequest.Part(long first, long last) ->
                locate.apply(new ByteRange(first, last - first + 1)).onSuccess(path -> {
                    response.setStatusCode(206).putHeader("Content-Range", "bytes " + first + "-" + last + "/" + size);
                    send(request, path, first, last - first + 1);
                });
        };
    }

    public static void sendBytes(Vertx vertx, HttpServerRequest request, String type, byte[] body) {
        vertx.executeBlocking(() -> entityTag(Hash256.sha256(body)), false).onSuccess(tag -> {
            if (meetsPreconditions(request, tag)) {
                request.response()
                        .putHeader("Content-Type", type)
                        .putHeader("Content-Length", String.valueOf(body.length))
                        .end(request.method().equals(HttpMethod.HEAD) ? Buffer.buffer() : Buffer.buffer(body));
            }
        });
    }

    private static String entityTag(Hash256 content) {
        return "\"" + content.toHex() + "\"";
    }

    /** Sets the ETag, and ends the response if a precondition fails. */
    private static boolean meetsPreconditions(HttpServerRequest request, String tag) {
        int status = Preconditions.status(request.headers(), tag);
        request.response().putHeader("ETag", tag);
        if (status != 200) {
            request.response().setStatusCode(status).end();
        }
        return status == 200;
    }

    private void send(HttpServerRequest request, Path file, long offset, long size) {
        HttpServerResponse response = request.response().putHeader("Content-Length", String.valueOf(size));
        if (limited) {
            sendInTurn(response, clientOf(request.connection()), file, offset, size);
        } else {
            response.sendFile(file.toString(), offset, size).onFailure(failure -> abandon(response, file, failure));
        }
    }

    /** Sends a file part by part, each when its turn has come. */
    private void sendInTurn(HttpServerResponse response, String client, Path file, long offset, long size) {
        if (response.closed() || response.ended()) {
            return;
        }
        if (size == 0) {
            response.end();
            return;
        }
        int count = (int) Math.min(PART_BYTES, size);
        bus.ask(BusAddresses.ASK_UPLOAD, new TransferMessage.AskUpload(client, count))
                .compose(turn -> Vertx.currentContext()
                        .executeBlocking(() -> read(file, offset, count), false)
                        .compose(response::write)
                        .onComplete(
                                _ -> bus.tell(BusAddresses.UPLOAD_SENT, new TransferMessage.UploadSent(turn.ticket()))))
                .onSuccess(_ -> sendInTurn(response, client, file, offset + count, size - count))
                .onFailure(failure -> abandon(response, file, failure));
    }

    private static void abandon(HttpServerResponse response, Path file, Throwable failure) {
        LOG.debug("{} was not sent: {}", file, failure.toString());
        response.reset();
    }

    private static Buffer read(Path file, long offset, int count) throws IOException {
        ByteBuffer bytes = ByteBuffer.allocate(count);
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ)) {
            while (bytes.hasRemaining()) {
                if (channel.read(bytes, offset + bytes.position()) < 0) {
                    throw new IOException(file + " has become shorter");
                }
            }
        }
        return Buffer.buffer(bytes.array());
    }
}
