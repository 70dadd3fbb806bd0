package shoal.verticles.fileserver;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpConnection;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.HttpServer;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.core.net.SocketAddress;
import java.io.IOException;
import java.net.URLDecoder;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Metainfo;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.config.Profile;
import shoal.verticles.store.ShardStore;
import shoal.verticles.store.StoredFile;
import tools.jackson.databind.json.JsonMapper;

/**
 * Serves complete, verified files over HTTP, without authentication. {@code GET /files/} lists them.
 * {@code /files/NAME} gives one, with ranges, where NAME may also be an info-hash or a pieces root, and
 * {@code NAME.torrent} gives its torrent. Under an upload limit, responses take turns with the piece server's other
 * requesters.
 */
public final class FileServerVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(FileServerVerticle.class);
    private static final String FOLDER = "/files/";
    private static final String TORRENT = ".torrent";
    private static final int MAX_FILES = 4096;
    private static final int PART_BYTES = 256 * 1024;

    private final ShardStore store;
    private final CommandBus bus;
    private final boolean limited;
    private final Set<String> origins;
    private final Map<String, Integer> connections = new HashMap<>();
    private final String host;
    private final int wantedPort;
    private @Nullable HttpServer server;

    /** @param port 0 for any free one */
    public FileServerVerticle(ShardStore store, CommandBus bus, Profile.Upload upload, String host, int port) {
        this.store = store;
        this.bus = bus;
        this.limited = upload.bytesPerSecond() > 0 || upload.bytesPerSecondPerPeer() > 0;
        origins = upload.allowedOrigins();
        this.host = host;
        this.wantedPort = port;
    }

    @Override
    public Future<?> start() {
        return vertx.createHttpServer()
                .requestHandler(this::answer)
                .connectionHandler(this::count)
                .listen(wantedPort, host)
                .onSuccess(listening -> {
                    server = listening;
                    LOG.info("files are served at http://{}:{}{}", host, listening.actualPort(), FOLDER);
                })
                .recover(failure -> Future.failedFuture(new IOException(
                        "TCP port " + wantedPort + " of " + host + " cannot be used for HTTP: " + failure.getMessage()
                                + ". Choose another with upload.httpPort, or seed --http-port.",
                        failure)));
    }

    /** Tracks a client's connections. When the last one closes, the client loses its place in the queue. */
    private void count(HttpConnection connection) {
        String client = clientOf(connection);
        connections.merge(client, 1, Integer::sum);
        connection.closeHandler(_ -> {
            if (connections.merge(client, -1, Integer::sum) == 0) {
                connections.remove(client);
                bus.tell(Addresses.UPLOAD_LEFT, new Local.UploadLeft(client));
            }
        });
    }

    private static String clientOf(HttpConnection connection) {
        SocketAddress address = connection.remoteAddress();
        return "http " + (address == null ? "unknown" : address.hostAddress());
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
        bus.ask(Addresses.ASK_UPLOAD, new Local.AskUpload(client, count))
                .compose(turn -> vertx.executeBlocking(() -> read(file, offset, count), false)
                        .compose(response::write)
                        .onComplete(_ -> bus.tell(Addresses.UPLOAD_SENT, new Local.UploadSent(turn.ticket()))))
                .onSuccess(_ -> sendInTurn(response, client, file, offset + count, size - count))
                .onFailure(failure -> {
                    LOG.debug("{} was not sent: {}", file, failure.toString());
                    response.reset();
                });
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

    /** The bound port, once it has started. */
    public int port() {
        return server == null ? wantedPort : server.actualPort();
    }

    private void answer(HttpServerRequest request) {
        HttpServerResponse response = request.response();
        String origin = request.getHeader("Origin");
        if (!origins.isEmpty()) {
            response.putHeader("Vary", "Origin");
        }
        if (origin != null && (origins.contains("*") || origins.contains(origin))) {
            response.putHeader("Access-Control-Allow-Origin", origin)
                    .putHeader("Access-Control-Expose-Headers", "Content-Range");
            if (request.method().equals(HttpMethod.OPTIONS)) { // Some browsers ask before they send a range.
                response.putHeader("Access-Control-Allow-Headers", "Range")
                        .setStatusCode(204)
                        .end();
                return;
            }
        }
        boolean isHead = request.method().equals(HttpMethod.HEAD);
        if (!isHead && !request.method().equals(HttpMethod.GET)) {
            response.setStatusCode(405).putHeader("Allow", "GET, HEAD").end();
            return;
        }
        String path = request.path() == null ? "" : request.path();
        if (path.equals("/") || path.equals("/files") || path.equals(FOLDER)) {
            vertx.executeBlocking(this::list, false)
                    .onSuccess(list -> sendBytes(request, "application/json", list.getBytes(StandardCharsets.UTF_8)));
            return;
        }
        String name = path.startsWith(FOLDER) ? decoded(path.substring(FOLDER.length())) : null;
        if (name == null) {
            response.setStatusCode(404).end();
            return;
        }
        lookUp(response, name, file -> send(request, isHead, file), () -> sendTorrent(request, name));
    }

    private void lookUp(HttpServerResponse response, String name, Consumer<StoredFile> found, Runnable missing) {
        vertx.executeBlocking(() -> find(name), false)
                .onFailure(failure -> {
                    LOG.warn("{} cannot be served: {}", name, failure.getMessage());
                    response.setStatusCode(500).end();
                })
                .onSuccess(files -> {
                    if (files.isEmpty()) {
                        missing.run();
                    } else if (files.stream()
                                    .map(StoredFile::piecesRoot)
                                    .distinct()
                                    .count()
                            == 1) {
                        found.accept(files.getFirst());
                    } else {
                        response.setStatusCode(409)
                                .putHeader("Content-Type", "text/plain")
                                .end(files.stream()
                                        .map(file -> FOLDER + file.metainfo().infoHash() + "\n")
                                        .collect(Collectors.joining(
                                                "", "Several files have this name. Ask for one of:\n", "")));
                    }
                });
    }

    private static @Nullable String decoded(String text) {
        try {
            return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
        } catch (IllegalArgumentException notEncoded) {
            return null;
        }
    }

    private String list() {
        List<Map<String, Object>> files = store.list().stream()
                .filter(StoredFile::isWhole)
                .sorted(Comparator.comparing(file -> file.metainfo().name()))
                .limit(MAX_FILES)
                .map(FileServerVerticle::described)
                .toList();
        return JsonMapper.shared().writeValueAsString(Map.of("files", files));
    }

    private static Map<String, Object> described(StoredFile file) {
        var described = new LinkedHashMap<String, Object>();
        described.put("name", file.metainfo().name());
        described.put("size", file.metainfo().length());
        described.put("info_hash", file.metainfo().infoHash().toHex());
        described.put("pieces_root", file.piecesRoot().toHex());
        return described;
    }

    /** The whole files of this name or hash, unchanged since they were verified. */
    private List<StoredFile> find(String name) throws IOException {
        List<StoredFile> found = store.list().stream()
                .filter(StoredFile::isWhole)
                .filter(file -> isCalled(file.metainfo(), name))
                .toList();
        if (found.isEmpty() && name.matches("\\p{XDigit}{64}")) {
            found = store
                    .torrents()
                    .findHybrid(Hash256.parse(name))
                    .flatMap(hybrid -> store.find(hybrid.piecesRoot())
                            .map(file -> new StoredFile(file.path(), hybrid, file.verified())))
                    .filter(StoredFile::isWhole)
                    .stream()
                    .toList();
        }
        for (StoredFile file : found) {
            store.requireUnchanged(file.piecesRoot());
        }
        return found;
    }

    private static boolean isCalled(Metainfo file, String name) {
        return file.name().equals(name)
                || file.infoHash().toHex().equalsIgnoreCase(name)
                || file.piecesRoot().toHex().equalsIgnoreCase(name);
    }

    private void sendTorrent(HttpServerRequest request, String name) {
        Runnable notFound = () -> request.response().setStatusCode(404).end();
        if (!name.endsWith(TORRENT)) {
            notFound.run();
            return;
        }
        lookUp(
                request.response(),
                name.substring(0, name.length() - TORRENT.length()),
                file -> sendBytes(
                        request, "application/x-bittorrent", file.metainfo().toTorrent()),
                notFound);
    }

    private void sendBytes(HttpServerRequest request, String type, byte[] body) {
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

    private void send(HttpServerRequest request, boolean isHead, StoredFile file) {
        HttpServerResponse response = request.response();
        long size = file.metainfo().length();
        String tag = entityTag(file.piecesRoot());
        if (!meetsPreconditions(request, tag)) {
            return;
        }
        response.putHeader("Content-Type", "application/octet-stream").putHeader("Accept-Ranges", "bytes");
        String ifRange = request.getHeader("If-Range");
        // Only GET has ranges (RFC 9110, section 14.2).
        boolean ranged = !isHead && (ifRange == null || ifRange.equals(tag));
        switch (ByteRequest.parse(ranged ? request.getHeader("Range") : null, size)) {
            case ByteRequest.Nothing() ->
                response.setStatusCode(416)
                        .putHeader("Content-Range", "bytes */" + size)
                        .end();
            case ByteRequest.Whole() -> send(request, isHead, file, 0, size);
            case ByteRequest.Part(long first, long last) -> {
                response.setStatusCode(206).putHeader("Content-Range", "bytes " + first + "-" + last + "/" + size);
                send(request, isHead, file, first, last - first + 1);
            }
        }
    }

    private void send(HttpServerRequest request, boolean isHead, StoredFile file, long offset, long size) {
        HttpServerResponse response = request.response();
        response.putHeader("Content-Length", String.valueOf(size));
        if (isHead) {
            response.end();
        } else if (limited) {
            sendInTurn(response, clientOf(request.connection()), file.path(), offset, size);
        } else {
            response.sendFile(file.path().toString(), offset, size)
                    .onFailure(failure -> LOG.debug("{} was not sent: {}", file.path(), failure.toString()));
        }
    }
}
