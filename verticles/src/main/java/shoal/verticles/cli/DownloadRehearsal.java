package shoal.verticles.cli;

import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import shoal.verticles.identity.Identity;

/** Downloads a file over HTTPS from this process itself, so that the JVM's ahead-of-time cache holds the classes of TLS. */
final class DownloadRehearsal {
    private static final int SIZE = 4 << 20;

    private DownloadRehearsal() {}

    static void run(Path directory) throws IOException {
        Identity identity = Identity.create("localhost");
        Path trusted = Files.writeString(directory.resolve("trusted.pem"), identity.certificatePem());
        HttpsServer server = HttpsServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setHttpsConfigurator(new HttpsConfigurator(identity.serverContext()));
        server.createContext("/", exchange -> {
            try (exchange) {
                exchange.sendResponseHeaders(200, SIZE);
                exchange.getResponseBody().write(new byte[SIZE]);
            }
        });
        server.start();
        try {
            URI address = URI.create("https://localhost:" + server.getAddress().getPort() + "/download");
            new WebDownload(address, directory.resolve("download"), directory, 0, new TransferProgress(false))
                    .run(Map.of("SSL_CERT_FILE", trusted.toString()));
        } finally {
            server.stop(0);
        }
    }
}
