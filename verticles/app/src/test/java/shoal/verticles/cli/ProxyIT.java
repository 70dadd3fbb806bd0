package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.testkit.lab.Run;
import shoal.verticles.identity.OpenSsl;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** The recipes of docs/operate/PROXY.md, in a network of their own, with curl for a client. */
@Tag("deep")
@Tag("proxies")
final class ProxyIT {
    private static final String NAME = "llm.example.org";
    private static final String SITE = "https://" + NAME;

    private static Testbed testbed;
    private static Computer desk;
    private static String key;

    @BeforeAll
    static void begin(@TempDir Path directory) throws Exception {
        testbed = Checkout.onSwitch(directory, Checkout.launcher());
        desk = testbed.on("desk");
        new OpenSsl(desk.home).selfSign(NAME, "rsa");
        desk.command(
                "up",
                "--background",
                Checkout.MODEL.toString(),
                "--set=api.certFile=" + desk.home.resolve(NAME + ".crt"),
                "--set=api.certKeyFile=" + desk.home.resolve(NAME + ".key"));
        for (String line : recipe("sh").lines().toList()) {
            desk.command(line.replaceFirst("^shoal ", "").split(" "));
        }
        key = desk.command("people", "add", "Ben", "--key", "--manage");
    }

    @AfterAll
    static void end() {
        testbed.close();
    }

    private static String recipe(String language) throws IOException {
        return Files.readString(Checkout.REPOSITORY.resolve("docs/operate/PROXY.md"))
                .replaceFirst("(?s).*?```" + language + "\n(.*?)```.*", "$1");
    }

    private static String program(String name) {
        return BrowserPrograms.installedByCi("proxies-1.31.1/" + name).toString();
    }

    /** Its workers have an account of their own, as a package's have. */
    private static Run nginx(UnaryOperator<String> change) throws Exception {
        String server = change.apply(recipe("nginx"))
                .replaceAll("/etc\\S+fullchain.pem", NAME + ".crt")
                .replaceAll("/etc\\S+privkey.pem", NAME + ".key");
        Files.writeString(
                desk.home.resolve("nginx.conf"),
                "daemon off; user nobody nogroup; pid pid; events {} http { access_log off; client_body_buffer_size 8m; "
                        + Stream.of("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
                                .map(kind -> kind + "_temp_path spool; ")
                                .collect(Collectors.joining())
                        + server + "}");
        return awaitSite(desk.launch(
                List.of(program("sbin/nginx"), "-p", desk.home.toString(), "-e", "stderr", "-c", "nginx.conf")));
    }

    private static Run caddy(UnaryOperator<String> change) throws Exception {
        Files.writeString(
                desk.home.resolve("Caddyfile"),
                change.apply(recipe("caddyfile")).replace("}", "tls " + NAME + ".crt " + NAME + ".key\n}"));
        return awaitSite(desk.launch(List.of(program("bin/caddy"), "run")));
    }

    private static Run awaitSite(Run proxy) throws Exception {
        Testbed.await(() -> curl("/health").awaitExit() == 0, proxy::said);
        return proxy;
    }

    private static Run curl(String path, String... more) {
        return desk.launch(Stream.concat(
                        Stream.of(
                                "curl",
                                "-sSN",
                                "--cacert",
                                NAME + ".crt",
                                "--resolve",
                                NAME + ":443:127.0.0.1",
                                "-H",
                                "Content-Type: application/json",
                                SITE + path),
                        Stream.of(more))
                .toList());
    }

    private static String assertSays(String expected, String path, String... more) {
        String said = curl(path, more).awaitSuccess().out();
        assertTrue(said.contains(expected), said);
        return said;
    }

    private static void assertNeedsAKeyAndStreams() {
        for (int again = 0; again < 3; again++) {
            assertSays("send your key", "/v1/models");
        }
        assertSays(
                "[DONE]",
                "/v1/completions",
                "--oauth2-bearer",
                key,
                "-d",
                "{\"prompt\":\"Once\",\"max_tokens\":5,\"stream\":true}");
        // This stream never ends, and does not fill a buffer in that time.
        try (Run events = curl("/v1/shoal/events", "--oauth2-bearer", key, "--max-time", "10")) {
            events.awaitLine("data:");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"nginx", "caddy"})
    void aRecipeServesHoldersOfKeys(String program) throws Exception {
        try (var _ = program.equals("nginx") ? nginx(text -> text) : caddy(text -> text)) {
            assertNeedsAKeyAndStreams();
            assertSays("\"secure\":null", "/v1/shoal/entrance");
            String ticket = desk.command("people", "add", "Cleo").replaceFirst(".*#", "");
            assertSays("\"key\"", "/v1/shoal/keys", "-d", "{\"ticket\":\"" + ticket + "\"}");
            assertSays(
                    "\"may_change\":true",
                    "/v1/shoal/models",
                    "--oauth2-bearer",
                    key,
                    "-H",
                    "Origin: " + SITE,
                    "-H",
                    "Sec-Fetch-Site: same-origin");
            Files.writeString(desk.home.resolve("large.json"), "{\"content\":\"Once\"" + " ".repeat(3 << 20) + "}");
            assertSays("tokens", "/tokenize", "--oauth2-bearer", key, "-d", "@large.json");
        }
    }

    /** The owner's own account runs it here. */
    @Test
    void caddyLetsNobodyInAtTheOrdinaryPort() throws Exception {
        try (var _ = caddy(text -> text.replace(":8480", ":8080"))) {
            assertNeedsAKeyAndStreams();
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"http://127.0.0.1:8080", "http://127.0.0.1:8480", "https://127.0.0.1:8443"})
    void aBareProxyPassLetsNobodyInAtAnyPort(String target) throws Exception {
        try (var _ = nginx(text -> text.replaceFirst("proxy_pass[^}]*", "proxy_pass " + target + ";"))) {
            assertNeedsAKeyAndStreams();
        }
    }
}
