package shoal.verticles.config;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class IceServersTest {
    @TempDir
    Path folder;

    private static List<IceServers.Server> issue(String... keys) {
        var reader = new ProfileReader();
        List.of(keys).forEach(reader::set);
        return new IceServers(reader.read().webrtc()).issue("tab", Instant.ofEpochSecond(1_000_000_000));
    }

    private String secret(String text) throws IOException {
        return "webrtc.turnSecretFile=" + Files.writeString(folder.resolve("secret"), text);
    }

    @Test
    void thereIsNoServerByDefault() {
        assertEquals(List.of(), issue());
    }

    /** The credential is what {@code printf 1000000600:tab | openssl sha1 -hmac s3cret -binary | base64} prints. */
    @Test
    void turnGetsACredentialThatExpiresAndStunNone() throws IOException {
        assertEquals(
                List.of(
                        new IceServers.Server("stun:[::1]:3478", "", ""),
                        new IceServers.Server(
                                "turn:relay.test?transport=tcp", "1000000600:tab", "8z7uy2QN42KVHZsAo+Tg/cLWbw8=")),
                issue(
                        "webrtc.servers=[\"stun:[::1]:3478\", \" TURN://Relay.test/?transport=TCP\"]",
                        secret("\uFEFFs3cret\r\n")));
    }

    @Test
    void fixedCredentialsPassAsTheyAreAndReachNoLog() throws IOException {
        List<IceServers.Server> servers =
                issue("webrtc.servers=turns:relay.test:443", "webrtc.turnUser=ann", secret("password"));
        assertEquals(List.of(new IceServers.Server("turns:relay.test:443", "ann", "password")), servers);
        assertFalse(servers.toString().contains("password"));
    }

    @ParameterizedTest
    @CsvSource({
        "webrtc.ice=relay, there is no TURN server",
        "webrtc.servers=turn:relay.test, Set webrtc.turnSecretFile",
        "webrtc.servers=relay.test:3478, is no STUN or TURN server",
        "webrtc.servers=stun:relay.test:70000, is no STUN or TURN server",
        "webrtc.servers=turn:ann:password@relay.test, turn:…@relay.test"
    })
    void mistakesTellTheRemedy(String key, String words) {
        String message = assertThrows(ProfileException.class, () -> issue(key)).getMessage();
        assertTrue(message.contains(words), message);
    }
}
