package shoal.verticles.identity;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import io.vertx.core.http.HttpServerOptions;
import io.vertx.junit5.VertxExtension;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import javax.net.ssl.SNIHostName;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManagerFactory;
import org.bouncycastle.asn1.BERTags;
import org.bouncycastle.util.io.pem.PemObject;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.MalformedException;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;

@ExtendWith(VertxExtension.class)
final class ServerKeysTest {
    @TempDir
    private Path folder;

    private ServerKeys keys(String certificate, String key) {
        var keys = new ServerKeys(new ProfileReader()
                .set("api.certFile=" + folder.resolve(certificate))
                .set("api.certKeyFile=" + folder.resolve(key))
                .read()
                .api());
        keys.reread(Instant.now());
        return keys;
    }

    private static int serve(Vertx vertx, ServerKeys keys) {
        return vertx.createHttpServer(keys.secure(new HttpServerOptions()))
                .requestHandler(request -> request.response().end())
                .listen(0, "127.0.0.1")
                .await()
                .actualPort();
    }

    /** Fails unless the server shows a certificate for that name that leads to this one. */
    private static void shakeHands(int port, String name, String trustedPem) throws Exception {
        KeyStore trusted = KeyStore.getInstance("JKS");
        trusted.load(null, null);
        trusted.setCertificateEntry(
                "root", KeyedChain.certificatesIn(trustedPem).getLast());
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(trusted);
        SSLContext client = SSLContext.getInstance("TLS");
        client.init(null, trust.getTrustManagers(), null);
        // The second connection of TLS 1.2 offers the ticket of the first.
        for (String version : List.of("TLSv1.3", "TLSv1.2", "TLSv1.2")) {
            try (var socket = (SSLSocket) client.getSocketFactory().createSocket("127.0.0.1", port)) {
                var wishes = new SSLParameters();
                wishes.setProtocols(new String[] {version});
                wishes.setServerNames(List.of(new SNIHostName(name)));
                wishes.setEndpointIdentificationAlgorithm("HTTPS");
                socket.setSSLParameters(wishes);
                socket.startHandshake();
            }
        }
    }

    private String text(String file) throws IOException {
        return Files.readString(folder.resolve(file));
    }

    @ParameterizedTest
    @CsvSource({"ec, pkey", "ec, ec -param_enc named_curve", "rsa, pkey", "rsa, rsa -traditional"})
    void aNamedCertificateAndTheSwarmsShareAPort(String kind, String rewrite, Vertx vertx) throws Exception {
        var openssl = new OpenSsl(folder);
        openssl.selfSign("llm.example", kind);
        // Before version 3, OpenSSL writes that form unasked, and does not know the option.
        boolean knowsOption = openssl.run("rsa -help").contains("-traditional");
        openssl.run(
                (knowsOption ? rewrite : rewrite.replace(" -traditional", "")) + " -in llm.example.key -out other.key");
        ServerKeys keys = keys("llm.example.crt", "other.key");
        assertNull(keys.trouble());
        var names = new SwarmNames("shoal-12ab34");
        SwarmCertificates.Held held = new SwarmCertificates(folder, names, InstantSource.system()).tend(true, 1);
        keys.showForSwarm(held.server());
        int port = serve(vertx, keys);
        shakeHands(port, "llm.example", text("llm.example.crt"));
        shakeHands(port, names.numbered(3), held.root());
    }

    @ParameterizedTest
    @ValueSource(strings = {"ec", "rsa"})
    void derAndPkcs12AreReadByTheirContent(String kind, Vertx vertx) throws Exception {
        var openssl = new OpenSsl(folder);
        openssl.selfSign("llm.example", kind);
        openssl.run("x509 -in llm.example.crt -outform DER -out a.cer");
        openssl.run("pkey -in llm.example.key -outform DER -out a.key");
        openssl.run("pkcs8 -topk8 -nocrypt -in llm.example.key -outform DER -out b.key");
        openssl.run("pkcs12 -export -in llm.example.crt -inkey llm.example.key -passout pass: -out open.pfx");
        openssl.run("pkcs12 -export -in llm.example.crt -inkey llm.example.key -passout pass:tide -out locked.pfx");
        for (ServerKeys keys : List.of(keys("a.cer", "a.key"), keys("a.cer", "b.key"), keys("open.pfx", "open.pfx"))) {
            assertNull(keys.trouble());
            shakeHands(serve(vertx, keys), "llm.example", text("llm.example.crt"));
        }
        assertTrue(keys("locked.pfx", "locked.pfx").trouble().contains("it has a password"));

        Path password = Files.writeString(folder.resolve("password"), "ebb");
        var locked = new ServerKeys(new ProfileReader()
                .set("api.certFile=" + folder.resolve("locked.pfx"))
                .set("api.certPasswordFile=" + password)
                .read()
                .api());
        locked.reread(Instant.now());
        assertTrue(locked.trouble().contains("is wrong"), locked.trouble());
        Files.writeString(password, "\uFEFFtide\r\n");
        locked.reread(Instant.now());
        assertNull(locked.trouble());
    }

    @Test
    void aRenewalCountsOnceBothLinksAreSwapped(Vertx vertx) throws Exception {
        new OpenSsl(folder).selfSign("old.example", "ec");
        new OpenSsl(folder).selfSign("new.example", "ec");
        link("fullchain.pem", "old.example.crt");
        link("privkey.pem", "old.example.key");
        ServerKeys keys = keys("fullchain.pem", "privkey.pem");
        int port = serve(vertx, keys);

        link("fullchain.pem", "new.example.crt");
        keys.reread(Instant.now());
        assertTrue(keys.trouble().contains("the key is not that of the certificate"), keys.trouble());
        shakeHands(port, "old.example", text("old.example.crt"));

        link("privkey.pem", "new.example.key");
        keys.reread(Instant.now());
        assertNull(keys.trouble());
        shakeHands(port, "new.example", text("new.example.crt"));

        keys.reread(Instant.now().plus(Duration.ofDays(91)));
        assertTrue(keys.trouble().contains("has expired"), keys.trouble());
        assertThrows(
                ProfileException.class,
                () -> keys("fullchain.pem", "none.pem").strict(true).follow(vertx));
    }

    private void link(String name, String target) throws IOException {
        Files.deleteIfExists(folder.resolve(name));
        Files.createSymbolicLink(folder.resolve(name), Path.of(target));
    }

    @Test
    void aChainIsReadHoweverItWasSavedButNeverInPart() {
        KeyedChain signer =
                Authority.make(new SwarmNames("shoal-12ab34"), 1, Instant.now()).signer();
        String key = Identity.Pem.write(signer.key());
        String chain = KeyedChain.pem(signer.chain());
        for (String saved : List.of(
                chain.replace("\n", "\r\n"),
                chain.replace("\n", " \n  "),
                chain.strip(),
                "subject=CN = a-b\n" + KeyedChain.pem(signer.chain().reversed()) + key)) {
            assertEquals(signer, KeyedChain.parse(saved, key));
        }
        int between = Identity.Pem.write(signer.certificate()).length();
        for (int length = 0; length < chain.strip().length(); length++) {
            String part = chain.substring(0, length);
            if (length != between && length != between - 1) {
                assertThrows(MalformedException.class, () -> KeyedChain.parse(part, key), part);
            }
        }
    }

    @Test
    void aCertificateThatOnlyTheJdkParsesIsWrittenAsItWasRead() throws Exception {
        KeyedChain signer =
                Authority.make(new SwarmNames("shoal-12ab34"), 1, Instant.now()).signer();
        byte[] der = signer.certificate().getEncoded();
        int basicConstraints = new String(der, StandardCharsets.ISO_8859_1).indexOf("\6\3\125\35\23");
        der[basicConstraints - 2] = BERTags.CONSTRUCTED | BERTags.SET; // An extension should be a sequence.
        String pem = Identity.Pem.write(new PemObject("CERTIFICATE", der));
        assertEquals(pem, KeyedChain.pem(KeyedChain.certificatesIn(pem)));
    }
}
