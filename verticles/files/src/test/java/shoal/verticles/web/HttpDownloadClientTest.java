package shoal.verticles.web;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.identity.Identity;

class HttpDownloadClientTest {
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
                    () -> new HttpDownloadClient(Map.of(), BearerTokens.NONE)
                            .get(address, Map.of(), Duration.ofMillis(50)));
            assertEquals("the server has sent nothing for too long", HttpDownloadClient.reason(failure));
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
        "https://127.0.0.1, true",
        "https://localhost, true",
        "https://[::1], false",
        "https://10.15.0.1, false",
        "https://10.16.0.1, true",
        "https://IN.example., false",
        "https://in.example, false",
        "https://a.in.example, false",
        "https://main.example, true",
        "https://b.example, false",
        "https://b.example:444, true"
    })
    void choosesTheProxyBySchemeAndHost(URI address, boolean proxied) throws IOException {
        var proxies = new ProxySettings(Map.of(
                "HTTPS_PROXY", "proxy.example:3128", "no_proxy", ".in.example, b.example:443,10.0.0.0/12,::1,0.1"));
        assertEquals(proxied ? URI.create("http://proxy.example:3128") : null, proxies.proxyFor(address));
    }

    @ParameterizedTest
    @ValueSource(strings = {"http", "https"})
    void triesAWrongProxyLoginOnce(String scheme) throws Exception {
        var requests = new AtomicInteger();
        try (var proxy = new ServerSocket(0, 1, InetAddress.ofLiteral("127.0.0.1"))) {
            Thread.startVirtualThread(new FutureTask<>(() -> {
                while (true) {
                    try (Socket client = proxy.accept()) {
                        new BufferedReader(new InputStreamReader(client.getInputStream(), StandardCharsets.US_ASCII))
                                .lines()
                                .takeWhile(line -> !line.isEmpty())
                                .forEach(_ -> {});
                        requests.incrementAndGet();
                        client.getOutputStream()
                                .write("HTTP/1.0 407 No\r\nProxy-Authenticate: Basic realm=\"x\"\r\n\r\n"
                                        .getBytes(StandardCharsets.US_ASCII));
                    }
                }
            }));
            String server = "127.0.0.1:" + proxy.getLocalPort();
            assertFails(
                    Map.of("ALL_PROXY", "me:wrong@" + server), scheme + "://" + server + "/a", "the proxy answers 407");
            assertTrue(requests.get() <= 2, requests::toString);
        }
    }

    @ParameterizedTest
    @CsvSource({"token, Bearer t", "address, Basic bWU6cCB3", "UTF-8, Basic bWU6cCB3", "UTF-16LE, Basic bWU6cCB3"})
    void sendsALoginToItsHostAlone(String source, String header, @TempDir Path home) throws IOException {
        try (var server = new LocalHub()) {
            server.fault = exchange -> switch (exchange.getRequestURI().getPath()) {
                case "/a" -> LocalHub.status(exchange, 302, "Location", server.endpoint() + "/b");
                case "/b" ->
                    LocalHub.status(
                            exchange, 302, "Location", server.endpoint().replace("127.0.0.1", "localhost") + "/c[1]");
                default -> LocalHub.content(exchange, new byte[1], "");
            };
            if (source.startsWith("UTF")) {
                Files.writeString(
                        home.resolve(".netrc"), "\uFEFF" + """
                        machine 127.0.0.1 # machine localhost
                          login me password "p w"
                        macdef init
                        machine localhost login in password macro

                        default login any password body
                        """.replace("\n", "\r\n"), Charset.forName(source));
            }
            URI address =
                    URI.create(server.endpoint().replace("//", source.equals("address") ? "//me:p%20w@" : "//") + "/a");
            BearerTokens tokens = source.equals("token") ? BearerTokens.NONE.with(address, "t") : BearerTokens.NONE;
            new HttpDownloadClient(Map.of("HOME", home.toString()), tokens)
                    .get(address, Map.of(), BOUND)
                    .close();
            assertEquals(
                    List.of(header, header, ""),
                    server.requests.stream()
                            .map(LocalHub.Request::authorization)
                            .toList());
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "90",
                "Tue, 06 Nov 2001 08:01:30 GMT",
                "Tuesday, 06-Nov-01 08:01:30 GMT",
                "Tue Nov  6 08:01:30 2001"
            })
    void waitsAsRetryAfterSaysByTheServersClock(String value) throws IOException {
        var pauses = new ArrayList<Duration>();
        var retries = new RetryPolicy(3, pauses::add, _ -> {});
        for (int status : new int[] {429, 503}) {
            retries.awaitNext(new HttpStatusException(
                    status, Map.of("Retry-After", value, "Date", "Tue, 06 Nov 2001 08:00:00 GMT")));
        }
        assertEquals(List.of(Duration.ofSeconds(90), Duration.ofSeconds(90)), pauses);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "Attachment; FILENAME = a.gguf|a.gguf",
                "inline; filename=\"a; \\\"b\\\".gguf\"; size=5|a; \"b\".gguf",
                "attachment; filename=e.gguf; filename*=utf-8'en'%e2%82%ac+.gguf|€+.gguf",
                "attachment; filename*=nonsense'en'x; filename=a|a",
                "attachment; filename=\"../..\\c:d\"|c-d",
                "attachment; filename=.profile|''",
                "attachment|''"
            })
    void readsTheNameThatAServerOffers(String header, String name) {
        assertEquals(name, DownloadFileName.ofDisposition(header));
    }

    private static int firstByte(Map<String, String> environment, String address) throws IOException {
        try (HttpDownloadResponse response =
                new HttpDownloadClient(environment, BearerTokens.NONE).get(URI.create(address), Map.of(), BOUND)) {
            return response.body().read();
        }
    }

    private static void assertFails(Map<String, String> environment, String address, String cause) {
        String reason =
                HttpDownloadClient.reason(assertThrows(IOException.class, () -> firstByte(environment, address)));
        assertTrue(reason.contains(cause), reason);
    }
}
