package shoal.verticles.cli.files;

import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import shoal.codec.base.Hash256;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.HubToken;
import shoal.verticles.identity.Identity;
import shoal.verticles.web.HttpDownloadClient;
import tools.jackson.databind.json.JsonMapper;

/**
 * Downloads a file over HTTPS from this process itself, by its address and by its name, so that the JVM's ahead-of-time cache
 * holds the classes of TLS and of the hub's client.
 */
public final class DownloadRehearsal {
    private static final int SIZE = 2 << 20;
    private static final String GIT_ID = "0".repeat(40);

    private DownloadRehearsal() {}

    public static void run(Environment environment, Path directory) throws IOException {
        Identity identity = Identity.create("localhost");
        Path trusted = Files.writeString(directory.resolve("trusted.pem"), identity.certificatePem());
        HttpsServer server = HttpsServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setHttpsConfigurator(new HttpsConfigurator(identity.serverContext()));
        var file = new byte[SIZE];
        Map<String, Object> entry = Map.of(
                "type",
                "file",
                "path",
                "model.gguf",
                "size",
                SIZE,
                "oid",
                GIT_ID,
                "lfs",
                Map.of("oid", Hash256.sha256(file).toHex()));
        serve(server, "/", file);
        serve(
                server,
                "/api/models/shoal/rehearsal/revision",
                JsonMapper.shared().writeValueAsBytes(Map.of("sha", GIT_ID)));
        serve(server, "/api/models/shoal/rehearsal/tree", JsonMapper.shared().writeValueAsBytes(List.of(entry)));
        server.start();
        try {
            String origin = "https://localhost:" + server.getAddress().getPort();
            Map<String, String> variables = Map.of(
                    Variable.SSL_CERT_FILE.name(),
                    trusted.toString(),
                    Variable.HF_ENDPOINT.name(),
                    origin,
                    Variable.HF_HOME.name(),
                    directory.toString());
            new WebDownload(
                            environment,
                            URI.create(origin + "/download"),
                            directory,
                            directory,
                            0,
                            new ProgressDisplay(environment))
                    .run(new HttpDownloadClient(variables, new HubToken(variables)));
            Models.resolve("hf.co/shoal/rehearsal", environment.withVariables(variables));
        } finally {
            server.stop(0);
        }
    }

    private static void serve(HttpsServer server, String path, byte[] body) {
        server.createContext(path, exchange -> {
            try (exchange) {
                exchange.sendResponseHeaders(200, body.length);
                exchange.getResponseBody().write(body);
            }
        });
    }
}
