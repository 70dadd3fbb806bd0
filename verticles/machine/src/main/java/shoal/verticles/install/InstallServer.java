package shoal.verticles.install;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpServer;
import io.vertx.core.http.HttpServerOptions;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.core.http.HttpServerResponse;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import shoal.codec.base.Hash256;
import shoal.verticles.order.Reply;

/**
 * Serves this Shoal by plain HTTP to the holders of open invitations, and listens only while there is one. The line that they type has the
 * installer's hash, so the connection needs no trust. One event loop.
 */
final class InstallServer {
    /** A firewall can be opened for it. If it is taken, any other does. */
    private static final int USUAL_PORT = 51829;

    private static final String POWERSHELL = "install.ps1";
    private static final long REVIEW_MILLIS = 10_000;
    private static final int IDLE_SECONDS = 30;
    private static final int MAX_CONNECTIONS = 32;

    private record Offer(BooleanSupplier isOpen, ProgramFiles files, String script, String powershell) {}

    private final Vertx vertx;

    /** By token. */
    private final Map<String, Offer> offers = new HashMap<>();

    /** By address, since a laptop moves. */
    private final Map<String, Future<HttpServer>> servers = new HashMap<>();

    private int connections;

    InstallServer(Vertx vertx) {
        this.vertx = vertx;
    }

    /** It blocks. */
    private static String script(String name, Reply.Program program) throws IOException {
        return ProgramFiles.script(name)
                .replace("@SECONDS@", String.valueOf(program.built()))
                .replace("@FOLDER@", Installation.folderName(program))
                .replace("@PLATFORM@", program.platform())
                .replace(
                        "@BUILT@",
                        DateTimeFormatter.ofPattern("yyyyMMddHHmm.ss", Locale.ROOT)
                                .format(Instant.ofEpochSecond(program.built()).atOffset(ZoneOffset.UTC)))
                .replace(
                        "@FILES@",
                        program.files().stream()
                                .map(file -> String.join(
                                        " ",
                                        file.sha256(),
                                        String.valueOf(file.size()),
                                        file.executable() ? "755" : "644",
                                        String.valueOf(file.portable()),
                                        file.path()))
                                .collect(Collectors.joining("\n")));
    }

    private static String sha256(String script) {
        return Hash256.sha256(script.getBytes(StandardCharsets.UTF_8)).toHex();
    }

    Future<Reply.ProgramOffer> offer(String host, BooleanSupplier isOpen, ProgramFiles files) {
        return vertx.executeBlocking(
                        () -> new Offer(
                                isOpen,
                                files,
                                script("install.sh", files.program()),
                                script(POWERSHELL, files.program())),
                        false)
                .compose(offer -> {
                    String token = HexFormat.of().toHexDigits(new SecureRandom().nextLong());
                    if (offers.isEmpty()) {
                        vertx.setPeriodic(REVIEW_MILLIS, this::review);
                    }
                    offers.put(token, offer);
                    return servers.computeIfAbsent(
                                    host, _ -> listen(host, USUAL_PORT).recover(_ -> listen(host, 0)))
                            .onFailure(_ -> servers.remove(host))
                            .map(server -> new Reply.ProgramOffer(
                                    host,
                                    server.actualPort(),
                                    token,
                                    sha256(offer.script),
                                    sha256(offer.powershell),
                                    Installation.jarHash(files.program())));
                });
    }

    private Future<HttpServer> listen(String host, int port) {
        return vertx.createHttpServer(
                        new HttpServerOptions().setIdleTimeout(IDLE_SECONDS).setHttp2ClearTextEnabled(false))
                .connectionHandler(connection -> {
                    connection.closeHandler(_ -> connections--);
                    if (++connections > MAX_CONNECTIONS) {
                        connection.close();
                    }
                })
                .requestHandler(this::serve)
                .listen(port, host);
    }

    private void review(long timer) {
        offers.values().removeIf(offer -> !offer.isOpen.getAsBoolean());
        if (offers.isEmpty()) {
            vertx.cancelTimer(timer);
            servers.values().forEach(server -> server.onSuccess(HttpServer::close));
            servers.clear();
        }
    }

    private void serve(HttpServerRequest request) {
        String[] parts = String.valueOf(request.path()).split("/", 3);
        HttpServerResponse response = request.response();
        Future<?> sent;
        if (parts.length < 2 || !(offers.get(parts[1]) instanceof Offer offer) || !offer.isOpen.getAsBoolean()) {
            sent = Future.failedFuture("no such offer");
        } else if (parts.length == 2) {
            sent = response.end(offer.script);
        } else if (parts[2].equals(POWERSHELL)) {
            sent = response.end(offer.powershell);
        } else if (offer.files.onDisk(parts[2]) instanceof Path file) {
            sent = response.sendFile(file.toString());
        } else {
            sent = vertx.executeBlocking(() -> Buffer.buffer(offer.files.part(parts[2], 0)), false)
                    .compose(response::end);
        }
        sent.onFailure(_ -> {
            if (!response.headWritten()) {
                response.setStatusCode(404).end("Ask for a new line: shoal invite --install\n");
            }
        });
    }
}
