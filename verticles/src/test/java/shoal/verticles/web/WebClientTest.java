package shoal.verticles.web;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.identity.Identity;

class WebClientTest {
    private static final Duration BOUND = Duration.ofSeconds(60);

    @Test
    void trustsWhatTheEnvironmentNamesAndOnlyForItsHost(@TempDir Path directory) throws IOException {
        Identity identity = Identity.create("localhost");
        String pem = Files.writeString(
                        directory.resolve("0123abcd.0"), "# a comment\n" + identity.certificatePem() + "\n# the end\n")
                .toString();
        HttpsServer server = HttpsServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setHttpsConfigurator(new HttpsConfigurator(identity.serverContext()));
        String address = "https://localhost:" + server.getAddress().getPort();
        server.createContext("/", exchange -> {
            try (exchange) {
                LocalHub.content(exchange, new byte[] {7}, "");
            }
        });
        server.createContext(
                "/plain", exchange -> LocalHub.status(exchange, 302, "Location", address.replace("https", "http")));
        server.start();
        try {
            Map<String, String> trusting = Map.of("SSL_CERT_FILE", pem);
            assertEquals(7, firstByte(trusting, address));
            assertEquals(
                    7,
                    firstByte(Map.of("SSL_CERT_FILE", pem + ".gone", "SSL_CERT_DIR", directory.toString()), address));
            assertFails(Map.of(), address, "set SSL_CERT_FILE");
            assertFails(Map.of("CURL_CA_BUNDLE", pem + ".gone"), address, ".gone holds no readable certificate");
            assertFails(trusting, address.replace("localhost", "127.0.0.1"), "does not trust");
            assertFails(trusting, address + "/plain", "not encrypted");
        } finally {
            server.stop(0);
        }
    }

    @Test
    void givesUpOnASilentServer() throws IOException {
        try (var silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            URI address = URI.create("http://localhost:" + silent.getLocalPort());
            var failure = assertThrows(
                    IOException.class,
                    () -> new WebClient(Map.of(), null).get(address, Map.of(), Duration.ofMillis(50)));
            assertEquals("the server has sent nothing for too long", WebClient.reason(failure));
        }
    }

    @Test
    void logsInAtTheProxy() throws IOException {
        try (var proxy = new LocalHub()) {
            String login = "Basic " + Base64.getEncoder().encodeToString("me:p@ss".getBytes(StandardCharsets.UTF_8));
            proxy.fault = exchange -> login.equals(exchange.getRequestHeaders().getFirst("Proxy-Authorization"))
                    ? LocalHub.content(exchange, new byte[] {7}, "")
                    : LocalHub.status(exchange, 407, "Proxy-Authenticate", "Basic realm=\"x\"");
            assertEquals(
                    7,
                    firstByte(
                            Map.of("http_proxy", proxy.endpoint().replace("//", "//me:p%40ss@")),
                            "http://hub.invalid/file"));
        }
    }

    @ParameterizedTest
    @CsvSource({
        "https://a.example, true",
        "http://a.example, false",
        "https://127.0.0.1, false",
        "https://in.example, false",
        "https://a.in.example, false",
        "https://main.example, true",
        "https://b.example, false",
        "https://b.example:444, true"
    })
    void choosesTheProxyBySchemeAndHost(URI address, boolean proxied) throws IOException {
        var proxies =
                new Proxies(Map.of("HTTPS_PROXY", "proxy.example:3128", "no_proxy", ".in.example, b.example:443"));
        assertEquals(proxied ? URI.create("http://proxy.example:3128") : null, proxies.proxyFor(address));
    }

    private static int firstByte(Map<String, String> environment, String address) throws IOException {
        try (WebResponse response = new WebClient(environment, null).get(URI.create(address), Map.of(), BOUND)) {
            return response.body().read();
        }
    }

    private static void assertFails(Map<String, String> environment, String address, String cause) {
        String reason = WebClient.reason(assertThrows(IOException.class, () -> firstByte(environment, address)));
        assertTrue(reason.contains(cause), reason);
    }
}
