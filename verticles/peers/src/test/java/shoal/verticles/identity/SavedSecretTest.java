package shoal.verticles.identity;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.vertx.core.Vertx;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.List;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.QuicEndpoint;

/** One secret in the forms in which editors save it, beside peers that take the file's bytes as earlier versions do. */
@Timeout(60)
class SavedSecretTest {
    private static final String TEXT = "first line of a secret\nand its second";

    @TempDir
    Path directory;

    private ClusterSecret read(byte[] saved) throws IOException {
        return ClusterSecret.read(Files.write(directory.resolve("secret"), saved));
    }

    @ParameterizedTest
    @CsvSource({"UTF-8, false", "UTF-8, true", "UTF-16LE, true", "UTF-16BE, true"})
    void aTextIsOneSecretInEveryForm(Charset charset, boolean mark) throws IOException {
        byte[] saved =
                ((mark ? "\uFEFF" : "") + TEXT + "\n").replace("\n", "\r\n").getBytes(charset);
        assertEquals(
                ClusterSecret.of(TEXT.getBytes(StandardCharsets.UTF_8)).joinToken("c"),
                read(saved).joinToken("c"));
    }

    @Test
    void aMarkedFileWorksWithPeersOfThePlainTextAndNoOthers() throws Exception {
        byte[] saved = ("\uFEFF" + TEXT).getBytes(StandardCharsets.UTF_8);
        ClusterSecret marked = read(saved);
        X509Certificate[] shown = busChain(marked);
        Vertx vertx = Vertx.vertx();
        try {
            QuicEndpoint here = open(vertx, marked);
            byte[] reading = TEXT.getBytes(StandardCharsets.UTF_8);
            QuicEndpoint there = open(vertx, ClusterSecret.of(reading));
            assertEquals(there.nodeId(), here.connect(there.bound()).await().id());
            assertEquals(here.nodeId(), there.connect(here.bound()).await().id());
            busTrust(ClusterSecret.of(reading)).checkClientTrusted(shown, "EC");

            ClusterSecret other = ClusterSecret.of(new byte[16]);
            QuicEndpoint stranger = open(vertx, other);
            assertThrows(
                    PeerRefusedException.class,
                    () -> here.connect(stranger.bound()).await());
            assertThrows(
                    PeerRefusedException.class,
                    () -> stranger.connect(here.bound()).await());
            assertThrows(CertificateException.class, () -> busTrust(other).checkClientTrusted(shown, "EC"));
        } finally {
            vertx.close().await();
        }
    }

    private static QuicEndpoint open(Vertx vertx, ClusterSecret secret) {
        return QuicEndpoint.open(
                        vertx,
                        Identity.create(),
                        new QuicEndpoint.Settings(
                                new Endpoint("127.0.0.1", 0),
                                List.of(),
                                Role.NODE,
                                "c",
                                secret,
                                "test",
                                Protocol.CURRENT))
                .await();
    }

    private static X509Certificate[] busChain(ClusterSecret secret) throws CertificateException {
        byte[] pem = secret.busCredentials().certificatePem().getBytes(StandardCharsets.US_ASCII);
        return CertificateFactory.getInstance("X.509")
                .generateCertificates(new ByteArrayInputStream(pem))
                .toArray(X509Certificate[]::new);
    }

    private static X509TrustManager busTrust(ClusterSecret secret) throws Exception {
        KeyStore trusted = KeyStore.getInstance("JKS");
        trusted.load(null, null);
        trusted.setCertificateEntry("bus", busChain(secret)[0]);
        var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(trusted);
        return (X509TrustManager) factory.getTrustManagers()[0];
    }
}
