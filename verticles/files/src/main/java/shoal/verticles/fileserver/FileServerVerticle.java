package shoal.verticles.fileserver;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import io.vertx.core.http.HttpConnection;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.HttpServer;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.core.http.HttpServerResponse;
import java.io.IOException;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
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
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.sending.FileResponses;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;
import tools.jackson.databind.json.JsonMapper;

/**
 * Serves complete, verified files over HTTP, without authentication. {@code GET /files/} lists them.
 * {@code /files/NAME} gives one, with ranges, where NAME may also be an info-hash or a pieces root, and
 * {@code NAME.torrent} gives its torrent.
 */
public final class FileServerVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(FileServerVerticle.class);
    private static final String FOLDER = "/files/";
    private static final String TORRENT = ".torrent";
    private static final int MAX_FILES = 4096;

    private final ModelFileStore store;
    private final CommandBus bus;
    private final FileResponses responses;
    private final Set<String> origins;
    private final Map<String, Integer> connections = new HashMap<>();
    private final String host;
    private final int wantedPort;
    private @Nullable HttpServer server;

    /** @param port 0 for any free one */
    public FileServerVerticle(ModelFileStore store, CommandBus bus, Profile.Upload upload, String host, int port) {
        this.store = store;
        this.bus = bus;
        responses = new FileResponses(bus, upload);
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
        String client = FileResponses.clientOf(connection);
        connections.merge(client, 1, Integer::sum);
        connection.closeHandler(_ -> {
            if (connections.merge(client, -1, Integer::sum) == 0) {
                connections.remove(client);
                bus.tell(BusAddresses.UPLOAD_LEFT, new TransferMessage.UploadLeft(client));
            }
        });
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
                    .onSuccess(list -> FileResponses.sendBytes(
                            vertx, request, "application/json", list.getBytes(StandardCharsets.UTF_8)));
            return;
        }
        String name = path.startsWith(FOLDER) ? decoded(path.substring(FOLDER.length())) : null;
        if (name == null) {
            response.setStatusCode(404).end();
            return;
        }
        lookUp(
                response,
                name,
                file -> responses.sendFile(
                        request, file.piecesRoot(), file.metainfo().length(), _ -> Future.succeededFuture(file.path())),
                () -> sendTorrent(request, name));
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
            store.pieces().requireUnchanged(file.piecesRoot());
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
                file -> FileResponses.sendBytes(
                        vertx,
                        request,
                        "application/x-bittorrent",
                        file.metainfo().toTorrent()),
                notFound);
    }
}
